"""The filters of the report's templates."""

from quorum.results.report.environment import report_templates


def test_a_setting_in_backticks_becomes_code_and_stays_text():
    template = report_templates().from_string("{{ advice_text|code }}")
    page = template.render(advice_text="set `steps: <9>` in a.yaml")
    assert page == "set <code>steps: &lt;9&gt;</code> in a.yaml"
