"""The parser of Vault's configuration accepts and refuses what HCL 1 does."""

import pytest

from chaosblink.products.vault import hcl


@pytest.mark.parametrize(
    ("text", "settings"),
    [
        ('a "b" { c = 1, d = ["x", true,], },', {"a": {"b": {"c": "1", "d": ["x", "true"]}}}),
        ("a b {}\na b { c = -1.5 }", {"a": [{"b": {}}, {"b": {"c": "-1.5"}}]}),
        ('/* a = 1 */ b = "//#\\"" # c\n// d', {"b": '//#"'}),
        ('a = "${b("c")}"', {"a": '${b("c")}'}),
        ('a = <<-EOT\n"b\n  EOT\nc = { d = [{}] }', {"a": '"b\n', "c": {"d": [{}]}}),
    ],
)
def test_valid_text_is_parsed(text: str, settings: dict) -> None:
    assert hcl.parse(text) == (settings, [])


@pytest.mark.parametrize(
    "text", ["a = b", "a {", "}", "a", "a b = 1", "a: 1", "a = 'b'", 'a = "\\d"', "a = [1 2]", "a = ["]
)
def test_invalid_text_is_refused(text: str) -> None:
    with pytest.raises(ValueError, match=r"expected|illegal"):
        hcl.parse(text)
