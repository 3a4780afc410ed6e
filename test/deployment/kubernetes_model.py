"""As much of Helm's upgrades and of Kubernetes as the chart needs, without a container engine.

The real `helm` renders the chart against a mock API server. Each pod is a network namespace, each container a process in the image's
unpacked layers, and each Service a second address of a pod. Nothing is scheduled or restarted unless the test asks."""

import base64
import http.server
import json
import os
import re
import shutil
import ssl
import subprocess
import tempfile
import threading
from types import SimpleNamespace

import yaml

from demo_cluster import BINARY, Result, Running, claim, run, wait_for

NAMESPACE, TOKEN, API_ADDRESS = "data", "the-pods-token", "10.0.0.99"
KINDS = {
    "v1": ["ConfigMap", "Secret", "Service", "ServiceAccount"],
    "apps/v1": ["StatefulSet"],
    "batch/v1": ["Job"],
    "policy/v1": ["PodDisruptionBudget"],
    "rbac.authorization.k8s.io/v1": ["ClusterRole", "ClusterRoleBinding"],
    "monitoring.coreos.com/v1": ["ServiceMonitor"],
}


def discovery():
    """The documents from which Helm learns the API, by path."""
    documents = {"/version": {"major": "1", "minor": "33", "gitVersion": "v1.33.0"}, "/api": {"versions": ["v1"]}, "/apis": {"groups": []}}
    for version, kinds in KINDS.items():
        resources = [{"name": f"{kind.lower()}s", "kind": kind, "namespaced": "Cluster" not in kind, "verbs": ["get"]} for kind in kinds]
        documents[f"/apis/{version}" if "/" in version else "/api/v1"] = {"groupVersion": version, "resources": resources}
        if "/" in version:
            documents["/apis"]["groups"].append({"name": version.split("/")[0], "versions": [{"groupVersion": version, "version": "v1"}]})
    return documents


class ApiServer(http.server.ThreadingHTTPServer):
    """Serves what Helm's `lookup` and the pods read: Secrets, and the labels of Kubernetes nodes."""

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            path = self.path.partition("?")[0]
            body = self.server.documents.get(path)
            status = 401 if self.headers["Authorization"] != f"Bearer {TOKEN}" else 200 if body else 404
            failure = {"kind": "Status", "apiVersion": "v1", "status": "Failure", "code": status, "reason": "NotFound" * (status == 404)}
            text = json.dumps(body if status == 200 else failure, indent=2).encode()
            self.send_response(status)
            self.send_header("content-type", "application/json")
            self.send_header("content-length", len(text))
            self.end_headers()
            self.wfile.write(text)

        def log_message(self, *_):
            pass

    def __init__(self, directory):
        super().__init__((API_ADDRESS, 443), self.Handler)
        for words in (["init"], ["issue", "api", API_ADDRESS, "kubernetes.default.svc"]):
            claim(run(BINARY, "cert", *words, "--dir", directory).code == 0, "the API server has a certificate")
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(directory / "api/tls.crt", directory / "api/tls.key")
        self.socket, self.ca = context.wrap_socket(self.socket, server_side=True), directory / "ca.crt"
        self.documents = discovery()
        threading.Thread(target=self.serve_forever, daemon=True).start()


def expand(text, variables):
    """Kubernetes' substitution in commands and variables."""
    return re.sub(r"\$\$|\$\((\w+)\)", lambda found: variables.get(found[1], found[0]) if found[1] else "$", text)


def hooks_of(item):
    return item["metadata"].get("annotations", {}).get("helm.sh/hook", "").split(",")


class Pod:
    """Runs on the machine `number`, whose Kubernetes node is named after it."""

    def __init__(self, cluster, name, number, spec):
        self.cluster, self.name, self.number, self.spec = cluster, name, number, spec
        self.volumes = {volume["name"]: self.prepare(volume) for volume in spec["volumes"]}
        self.volumes["data"] = cluster.claims.setdefault(name, cluster.new_volume())
        self.containers, self.running = {each["name"]: each for each in spec["containers"]}, {}

    def prepare(self, volume):
        directory = self.cluster.new_volume()
        self.fill(directory, volume)
        return directory

    def fill(self, directory, volume):
        files = {}
        if source := volume.get("configMap"):
            files = {name: text.encode() for name, text in self.cluster.data_of("ConfigMap", source["name"], source).items()}
        elif source := volume.get("secret"):
            files = {name: base64.b64decode(text) for name, text in self.cluster.data_of("Secret", source["secretName"], source).items()}
        elif source := volume.get("projected"):
            [token, ca] = source["sources"]
            claim(ca == {"configMap": {"name": "kube-root-ca.crt"}}, "the API server's CA is projected")
            files = {token["serviceAccountToken"]["path"]: TOKEN.encode(), "ca.crt": self.cluster.api.ca.read_bytes()}
        for name, content in files.items():
            (directory / "new").write_bytes(content)
            (directory / "new").chmod(source.get("defaultMode", 0o644))
            (directory / "new").rename(directory / name)

    def words(self, container, command=None):
        image, context = self.cluster.image, self.spec["securityContext"]
        claim(container["image"] == f"coterie:{image.tag}", "the chart names the release's image", container["image"])
        claim(f"{context['runAsUser']}:{context['runAsGroup']}" == image.user, "and its user")
        fields, variables = {"metadata.name": self.name, "spec.nodeName": f"machine-{self.number}"}, {}
        for each in container["env"]:
            source = each.get("valueFrom", {})
            if secret := source.get("secretKeyRef"):
                variables[each["name"]] = base64.b64decode(self.cluster.data_of("Secret", secret["name"])[secret["key"]]).decode()
            else:
                variables[each["name"]] = fields[source["fieldRef"]["fieldPath"]] if source else expand(each["value"], variables)
        command = command or [expand(word, variables) for word in container["command"] + container.get("args", [])]
        mounts = [(self.volumes[each["name"]], each["mountPath"], not each.get("readOnly")) for each in container["volumeMounts"]]
        mounts.append((self.cluster.hosts, "/etc/hosts", False))
        return ["ip", "netns", "exec", f"{self.cluster.machines.name}-{self.number}", *image.words(command, variables, mounts)]

    def complete(self, container, command=None):
        words = self.words(container, command)
        return Result(subprocess.run(words, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=600))

    def exec(self, *command):
        """As `kubectl exec`."""
        return self.complete(self.spec["containers"][0], command)

    def start(self):
        """The result of the init container that failed, or None."""
        for container in self.spec["initContainers"]:
            if (done := self.complete(container)).code != 0:
                return done
        for name in self.containers:
            self.start_container(name)
        return None

    def start_container(self, name="coterie"):
        undo = self.cluster.machines.undo
        log = undo.enter_context(tempfile.TemporaryFile())
        words = self.words(self.containers[name])
        process = subprocess.Popen(words, stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True)
        self.running[name] = Running(process, log)
        undo.callback(self.kill, process)
        self.cluster.machines.started.append(self.running[name])
        return self.running[name]

    @staticmethod
    def kill(process):
        """Ends a container with all its processes."""
        run("kill", "-KILL", "--", f"-{process.pid}")
        process.wait()

    def stop(self):
        """The containers' exit codes after SIGTERM."""
        for container in self.running.values():
            container.process.terminate()
        return [container.process.wait(120) for container in self.running.values()]

    def probe(self, kind):
        """The HTTP status that the kubelet would get."""
        container = self.containers["coterie"]
        request = container[kind]["httpGet"]
        port = next(port["containerPort"] for port in container["ports"] if port["name"] == request["port"])
        return run("curl", "--noproxy", "*", "-so", "/dev/null", "-w", "%{http_code}", f"10.0.0.{self.number}:{port}{request['path']}").out

    def waits_until(self, kind, status="200"):
        wait_for(f"{kind} of {self.name} gets {status}", lambda: self.probe(kind) == status, evidence=self.running["coterie"].output)


class Cluster:
    """One release of the chart. Pod i runs on machine i + 1, and Jobs on the last machine. The caller moves to the client's network."""

    def __init__(self, machines, image, chart, release):
        self.machines, self.image, self.chart, self.release = machines, image, chart, release
        self.objects, self.pods, self.claims, self.addresses = {}, {}, {}, set()
        self.hosts = machines.home / "hosts"
        self.hosts.touch()
        machines.become_client()
        self.api = ApiServer(machines.home / "api")
        machines.undo.callback(self.api.server_close)
        machines.undo.callback(self.api.shutdown)
        self.kubeconfig = machines.home / "kubeconfig"
        server = {"server": f"https://{API_ADDRESS}", "certificate-authority": str(self.api.ca)}
        contexts = [{"name": "test", "context": {"cluster": "test", "user": "test"}}]
        config = {"clusters": [{"name": "test", "cluster": server}], "users": [{"name": "test", "user": {"token": TOKEN}}]}
        self.kubeconfig.write_text(json.dumps({**config, "contexts": contexts, "current-context": "test"}))
        self.kubeconfig.chmod(0o600)

    def new_volume(self):
        directory = self.machines.home / f"volume-{os.urandom(8).hex()}"
        directory.mkdir()
        shutil.chown(directory, 0, int(self.image.user.split(":")[1]))
        directory.chmod(0o2770)  # as fsGroup does
        return directory

    def label_machine(self, number, labels):
        fields = {"f:metadata": {"f:labels": {f"f:{name}": {} for name in labels}}}
        metadata = {"name": f"machine-{number}", "managedFields": [{"fieldsV1": fields}], "labels": labels}
        self.api.documents[f"/api/v1/nodes/machine-{number}"] = {"kind": "Node", "metadata": metadata}

    def create_secret(self, name, files):
        data = {key: base64.b64encode(content).decode() for key, content in files.items()}
        self.store({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": name}, "data": data})

    def store(self, item):
        self.objects[item["kind"], item["metadata"]["name"]] = item
        if item["kind"] == "Secret":
            self.api.documents[f"/api/v1/namespaces/{NAMESPACE}/secrets/{item['metadata']['name']}"] = item

    def data_of(self, kind, name, source=None):
        if (kind, name) not in self.objects and source and source.get("optional"):
            return {}
        return self.objects[kind, name]["data"]

    def secret(self, name, key):
        return base64.b64decode(self.data_of("Secret", name)[key]).decode()

    def render(self, values):
        words = ["helm", "template", self.release, self.chart, "--namespace", NAMESPACE, "--values", "-"]
        words += ["--dry-run=server", "--is-upgrade", "--disable-openapi-validation"]
        environment = {"KUBECONFIG": str(self.kubeconfig), "KUBECACHEDIR": str(self.machines.home / "cache"), "NO_PROXY": "*"}
        done = run(*words, stdin=json.dumps(values), environment=environment)
        claim(done.code == 0, "Helm renders the chart", done)
        return [item for item in yaml.load_all(done.out, yaml.CSafeLoader) if item]

    def run_hooks(self, rendered, event):
        """The result of the Job that failed, or None."""
        for job in (item for item in rendered if event in hooks_of(item)):
            pod = Pod(self, job["metadata"]["name"], self.machines.count, job["spec"]["template"]["spec"])
            if (done := pod.complete(pod.spec["containers"][0])).code != 0:
                return done
        return None

    def apply(self, rendered):
        """Stores the objects, and deletes the pods beyond the StatefulSet's replicas. It starts none."""
        self.objects = {key: item for key, item in self.objects.items() if key[0] == "Secret"}
        for item in rendered:
            if hooks_of(item) == [""]:
                self.store(item)
        [nodes] = [item for item in rendered if item["kind"] == "StatefulSet"]
        self.nodes = SimpleNamespace(name=nodes["metadata"]["name"], count=nodes["spec"]["replicas"], template=nodes["spec"]["template"])
        self.connect_services()
        for ordinal in [ordinal for ordinal in self.pods if ordinal >= self.nodes.count]:
            self.pods.pop(ordinal).stop()
        for pod in self.pods.values():
            pod.fill(pod.volumes["chart"], next(volume for volume in pod.spec["volumes"] if volume["name"] == "chart"))

    def selected(self, selector):
        """The ordinals of the pods that have these labels."""
        def labels(i):
            return self.nodes.template["metadata"]["labels"] | {"statefulset.kubernetes.io/pod-name": f"{self.nodes.name}-{i}"}
        return [i for i in range(self.nodes.count) if selector.items() <= labels(i).items()]

    def connect_services(self):
        lines = ["127.0.0.1 localhost", f"{API_ADDRESS} kubernetes.default.svc"]
        for (kind, name), service in self.objects.items():
            if kind != "Service" or service["spec"].get("clusterIP") == "None":
                continue
            ordinal = self.selected(service["spec"]["selector"])[0]
            address = "10.0.0.50" if name == self.nodes.name else f"10.0.0.{100 + ordinal}"
            if address not in self.addresses:
                self.addresses.add(address)
                self.machines.run(ordinal + 1, f"ip address add {address}/24 dev eth0")
            lines.append(f"{address} {name}.{NAMESPACE}.svc {name}")
        for path in (self.hosts, self.machines.root(self.machines.count) / "etc/hosts"):
            with path.open("r+") as file:  # without a moment in which it is empty
                file.write("\n".join(lines) + "\n")
                file.truncate()

    def new_pod(self, ordinal):
        return Pod(self, f"{self.nodes.name}-{ordinal}", ordinal + 1, self.nodes.template["spec"])

    def start_pod(self, ordinal):
        """Replaces the pod if there is one."""
        if ordinal in self.pods:
            self.pods[ordinal].stop()
        self.pods[ordinal] = self.new_pod(ordinal)
        failure = self.pods[ordinal].start()
        claim(failure is None, "the init containers succeed", failure)
        return self.pods[ordinal]

    def upgrade(self, values):
        """As `helm upgrade --install --wait`. The result of the hook that failed, or None."""
        rendered, step = self.render(values), "upgrade" if self.pods else "install"
        if failure := self.run_hooks(rendered, f"pre-{step}"):
            return failure
        self.apply(rendered)
        for pod in [self.start_pod(ordinal) for ordinal in range(self.nodes.count) if ordinal not in self.pods]:
            pod.waits_until("readinessProbe")
        for ordinal in sorted(self.pods, reverse=True):
            if self.pods[ordinal].spec != self.nodes.template["spec"]:
                self.start_pod(ordinal).waits_until("readinessProbe")
        return self.run_hooks(rendered, f"post-{step}")
