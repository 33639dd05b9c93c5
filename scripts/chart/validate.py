"""Validates objects against the schemas of Kubernetes of each version named as argument.

Each line of input is a request, {"text": YAML, "others": [KIND, ...]}, and gets a line with the list of its errors.
Strictly: an unknown field is an error, and so is an unknown kind, except those of "others".
"""

import functools
import json
import pickle
import sys

import kubernetes_validate.utils
import yaml

# Else it reads some megabytes of definitions again for each object.
for reading in ["all_versions", "schema_contents"]:
    setattr(kubernetes_validate.utils, reading, functools.cache(getattr(kubernetes_validate.utils, reading)))
# The reader in C, if there is one.
Loader = getattr(yaml, "CSafeLoader", yaml.SafeLoader)
VERSIONS = sys.argv[1:] or sys.exit(__doc__)


# Most objects are the same in most renderings.
@functools.cache
def errors_of_object(pickled):
    one, errors = pickle.loads(pickled), []
    for version in VERSIONS:
        try:
            kubernetes_validate.validate(one, version, strict=True)
        except Exception as refused:  # noqa: BLE001: whatever it is, it is an answer
            name = f"{version} {one.get('kind')}/{one.get('metadata', {}).get('name')}"
            errors.append(f"{name}: {type(refused).__name__} {refused}".splitlines()[0])
    return errors


def errors_of_text(text, others):
    objects = [one for one in yaml.load_all(text, Loader) if one]
    if not objects:
        return ["no objects"]
    return [error for one in objects if one.get("kind") not in others for error in errors_of_object(pickle.dumps(one))]


for line in sys.stdin:
    print(json.dumps(errors_of_text(**json.loads(line))), flush=True)
