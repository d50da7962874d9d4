"""Let the rules of an included study share what a profile sets for their plain names.

Snakemake applies what is set for `train_model` to that rule alone, and not to `needed_train_model`
or `luna16_train_model`. It has no patterns for rules' names.
"""

from typing import TYPE_CHECKING

from snakemake.rules import Rule

if TYPE_CHECKING:
    from snakemake.workflow import Workflow


def apply_profile_to_included_rules(workflow: "Workflow") -> None:
    """Give each rule of an included Snakefile the resources, threads and group of its plain name.

    What is set for a rule's full name wins. Call this after a Snakefile's last rule.
    """
    prefix = workflow.modifier.modify_rulename("")
    if not prefix:
        return
    settings = workflow.resource_settings
    for rule in workflow.rules:
        # The rules of a study that this one includes in turn have been dealt with.
        if not rule.name.startswith(prefix) or isinstance(rule, _IncludedRule):
            continue
        rule.__class__ = _IncludedRule
        rule.plain_name = rule.name.removeprefix(prefix)
        for name in (rule.plain_name, rule.name):
            rule.resources.update(settings.overwrite_resources.get(name, {}))
            if name in settings.overwrite_threads:
                rule.resources["_cores"] = settings.overwrite_threads[name]


class _IncludedRule(Rule):  # type: ignore[misc]
    """A rule that looks up its group when asked: Snakemake reads `groups` after the Snakefile."""

    plain_name: str

    @property
    def group(self) -> str | None:
        """The group of its full name, or else that of its plain name. A local run has none."""
        if not self.workflow.non_local_exec_or_dryrun:
            return None
        groups = self.workflow.group_settings.overwrite_groups
        group: str | None = super().group or groups.get(self.plain_name)
        return group
