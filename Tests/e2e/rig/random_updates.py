"""Random documents and updates, to compare a node with update_model.py."""

from .plain import OWN

NAMES = ["a", "b", "c", "0", "1"]


def scalar(rng):
    return rng.choice([None, True, False, "", "x", "yy", 0.5, -1.5, 2.0, 2 ** 63 - 1, -2 ** 63, 2 ** 32, 2 ** 53 + 1, *range(-3, 4), *range(-3, 4)])


def value(rng, depth):
    kind = rng.randrange(8 if depth else 5)
    if kind < 5:
        return scalar(rng)
    return document(rng, depth - 1) if kind == 5 else [value(rng, depth - 1) for _ in range(rng.randrange(4))]


def document(rng, depth):
    return {each: value(rng, depth) for each in rng.sample(NAMES, rng.randrange(len(NAMES) + 1))}


def path(rng, pattern="$[]"):
    parts = [rng.choice(NAMES)]
    while len(parts) < 4 and rng.random() < 0.4:
        parts.append(rng.choice([*NAMES, "2", "4", pattern]) if "$[]" not in parts else rng.choice(NAMES))
    return ".".join(parts)


def operand(rng, operator):
    if operator in ("$inc", "$mul"):
        return rng.choice([1, -1, 2, 0.5, 2 ** 62, -2 ** 63])
    if operator in ("$min", "$max", "$pull"):
        return scalar(rng)
    if operator == "$rename":
        return path(rng, "3")
    if operator == "$pop":
        return rng.choice([1, -1])
    if operator == "$pullAll":
        return [value(rng, 1) for _ in range(3)]
    if operator in ("$push", "$addToSet") and rng.random() < 0.7:
        modifiers = {"$position": rng.randint(-4, 4), "$sort": rng.choice([1, -1]), "$slice": rng.randint(-4, 4)}
        chosen = {each: modifiers[each] for each in modifiers if operator == "$push" and rng.random() < 0.5}
        return {"$each": [value(rng, 1) for _ in range(3)], **chosen}
    return value(rng, 1) if operator in ("$set", "$setOnInsert") else scalar(rng)


OPERATORS = ["$set", "$unset", "$inc", "$mul", "$min", "$max", "$rename", "$setOnInsert", "$push", "$pull", "$pullAll", "$pop", "$addToSet"]


def random_update(rng):
    return {operator: {path(rng, "3" if operator == "$rename" else "$[]"): operand(rng, operator) for _ in range(rng.randint(1, 2))}
            for operator in rng.sample(OPERATORS, rng.randint(1, 3))}


def unordered(value):
    """Tells 1, 1.0 and True apart, and not the order of fields: that of new ones is in the cases."""
    if isinstance(value, dict):
        return {each: unordered(value[each]) for each in sorted(value) if each not in OWN}
    return [unordered(element) for element in value] if isinstance(value, list) else repr(value)
