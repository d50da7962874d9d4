# Reproducing a paper (config/papers) can need a study of its own. That is this workflow again, with
# the paper's name as a prefix of its rules, as in `luna16_train_model`.
for paper_name, paper_study in STUDY.paper_studies.ready.items():
    rule_prefix = f"{paper_name}_"

    module:
        name: rule_prefix
        snakefile:
            "../../../Snakefile"
        config:
            paper_study.as_module_config()

    use rule * from rule_prefix exclude all, reproduce_papers as rule_prefix*
