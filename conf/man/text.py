"""Turns the plain descriptions of the source into Markdown."""
import re


def markdown(text: str) -> str:
    """Sets keys, addresses and placeholders as code, so that Markdown does not interpret their punctuation."""
    if "`" in text:  # it is Markdown already
        return text
    return re.sub(r"\S*(?:[a-z]\.[a-zA-Z*]|__|/[./a-z]|[*<\\$])\S*", lambda word: re.sub(r"^(\(?)(.+?)([.,;:)]*)$", r"\1`\2`\3", word[0]), text)
