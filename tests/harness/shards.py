"""Divides a long list of tests among several runs."""


def shard(text):
    """Turns "2/3" into the slice that takes the second of every three items. Raises ValueError for any other form."""
    number, count = map(int, text.split("/"))
    if not 1 <= number <= count:
        raise ValueError(text)
    return slice(number - 1, None, count)
