"""Pods and Jobs in the states that a cluster's API reports during an installation."""

SCHEDULED = {"type": "PodScheduled", "status": "True"}


def pod(name, state=None, *, phase="Pending", owner="StatefulSet", conditions=(SCHEDULED,), **of_container):
    box = {"name": "server", "image": "redis:7", "ready": False, "restartCount": 0, "state": state} | of_container
    owners = [{"kind": owner, "uid": f"uid-{name.rpartition('-')[0]}"}]
    return {
        "metadata": {"name": name, "namespace": "shop", "uid": f"uid-{name}", "ownerReferences": owners},
        "spec": {"containers": [{"name": "server", "image": "redis:7"}], "nodeName": "worker" if state else None},
        "status": {"phase": phase, "conditions": list(conditions), "containerStatuses": [box] if state else []},
    }


def waiting(name, reason, message=""):
    return pod(name, {"waiting": {"reason": reason, "message": message}})


def running(name):
    conditions = SCHEDULED, {"type": "Ready", "status": "True", "lastTransitionTime": "2027-01-01T00:01:00Z"}
    image = "docker.io/library/redis@sha256:" + "ab" * 32
    return pod(name, {"running": {}}, phase="Running", conditions=conditions, ready=True, imageID=image)


def crashing(name, restarts=3, reason="Error", owner="StatefulSet"):
    state, last = {"waiting": {"reason": "CrashLoopBackOff"}}, {"terminated": {"exitCode": 1, "reason": reason}}
    return pod(name, state, phase="Running", owner=owner, restartCount=restarts, lastState=last)


def job(name, condition=""):
    conditions = [{"type": condition, "status": "True", "message": "backoff limit reached"}] if condition else []
    metadata = {"name": name, "namespace": "shop", "uid": f"uid-{name}"}
    return {"metadata": metadata, "spec": {}, "status": {"conditions": conditions}}
