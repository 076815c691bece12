"""Starts the pods of the chart, as `helm template` renders it."""

import base64
import json
from typing import Any

from machine import ROOT, Container, Machine, Mount, output


def template(values: Any) -> str:
    return output("helm", "template", "own", ROOT / "deploy/helm/quorate-node", "--values", "-", given=json.dumps(values))


def render(values: Any) -> dict[str, Any]:
    """Returns the objects of the release `own`, by KIND/NAME."""
    text = output("kubectl", "annotate", "--local", "--filename", "-", "--output", "json", "rendered=yes", given=template(values))
    objects = json.loads("[" + text.replace("\n}\n{", "\n},\n{") + "]")
    return {f"{one['kind']}/{one['metadata']['name']}": one for one in objects}


class Release:
    def __init__(self, machine: Machine) -> None:
        self.machine = machine
        # The files of secrets and config maps, by KIND/NAME. Tests add those that the manual has users create.
        self.files: dict[str, dict[str, str]] = {}
        self.objects: dict[str, Any] = {}

    def install(self, values: Any) -> None:
        """Takes new values. Pods get them when they are started."""
        self.objects = render(values)
        for name, one in self.objects.items():
            if one["kind"] == "ConfigMap":
                self.files[name] = one["data"]
            elif one["kind"] == "Secret":
                self.files[name] = {file: base64.b64decode(content).decode() for file, content in one["data"].items()}

    def start(self, name: str) -> None:
        """Starts the pods of a stateful set, and waits until they are ready."""
        spec = self.objects[f"StatefulSet/{name}"]["spec"]
        pods = [f"{name}-{number}" for number in range(spec["replicas"])]
        for pod in pods:
            self.machine.declare(self.container(pod, spec))
        for pod in pods:
            self.machine.start(pod)
        for pod in pods:
            self.await_ready(pod, spec["template"]["spec"]["containers"][0])

    def await_ready(self, pod: str, container: Any) -> None:
        if probe := container.get("readinessProbe", {}).get("httpGet"):
            port = next(port["containerPort"] for port in container["ports"] if port["name"] == probe["port"])
            address = f"{probe.get('scheme', 'HTTP').lower()}://{self.machine.address(pod)}:{port}{probe['path']}"
            ask = ["wget", "--quiet", "--no-proxy", "--no-check-certificate", "--tries=1", "--output-document=-", address]
            self.machine.until(f"{pod} to be ready", lambda: self.machine.works(pod, ask))

    def container(self, pod: str, spec: Any) -> Container:
        template = spec["template"]
        [container] = template["spec"]["containers"]
        environment = {}
        for variable in container.get("env") or []:
            assert "value" in variable or variable["valueFrom"] == {"fieldRef": {"fieldPath": "metadata.name"}}, variable
            environment[variable["name"]] = variable.get("value", pod)
        volumes = {volume["name"]: volume for volume in template["spec"]["volumes"]}
        volumes |= {claim["metadata"]["name"]: {} for claim in spec["volumeClaimTemplates"]}
        mounts = [self.mount(pod, mount, volumes[mount["name"]], environment) for mount in container["volumeMounts"]]
        labels = template["metadata"]["labels"].items()
        services = [one for one in self.objects.values() if one["kind"] == "Service" and one["spec"]["selector"].items() <= labels]
        hosts = [one["metadata"]["name"] for one in services] + ([f"{pod}.{spec['serviceName']}"] if "serviceName" in spec else [])
        is_read_only, user = container["securityContext"]["readOnlyRootFilesystem"], template["spec"]["securityContext"]["runAsUser"]
        return Container(pod, container["args"], environment, mounts, hosts, is_read_only=is_read_only, user=user)

    def mount(self, pod: str, mount: Any, volume: Any, environment: dict[str, str]) -> Mount:
        if "secret" not in volume and "configMap" not in volume:
            name = volume.get("persistentVolumeClaim", {}).get("claimName", f"{pod}-{mount['name']}")
            return Mount(self.machine.volume(name), mount["mountPath"], is_writable=True)
        name = f"Secret/{volume['secret']['secretName']}" if "secret" in volume else f"ConfigMap/{volume['configMap']['name']}"
        folder, *_ = [self.machine.file(f"{name}/{file}", content).parent for file, content in self.files[name].items()]
        inner = mount.get("subPathExpr", "")
        for variable, value in environment.items():
            inner = inner.replace(f"$({variable})", value)
        return Mount(folder / inner, mount["mountPath"])
