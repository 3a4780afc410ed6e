#!/usr/bin/env python3
"""Users at every door: unmodified etcdctl, redis-py, redis-cli and curl over TLS, by password, by token and by
certificate; Redis's own words beside redis-server; what was refused is in the audit log."""

import json
import subprocess
import tempfile
from pathlib import Path

import redis

from demo_cluster import BINARY, NETWORK, DemoCluster, claim, etcdctl_within, main, run, wait_for
from support.redis_client import plain_redis


def flags(directory):
    return ["--cacert", f"{directory}/ca.crt", "--cert", f"{directory}/tls.crt", "--key", f"{directory}/tls.key"]


class Cluster(DemoCluster):
    def __init__(self):
        super().__init__(options=["--tls"])

    def certificate(self, name):
        """A client's, made when it is first asked for; the demo's own commands show `client`'s."""
        directory = self.directory / "certs" / name
        if not directory.exists():
            made = self.coterie("cert", "issue", "--dir", self.directory / "certs", name, "--client")
            claim(made.code == 0, f"a certificate for {name}", made)
        return directory

    def ctl(self, *words, user=None, certificate="stranger", at=(), timeout="60s"):
        return run(*etcdctl_within(timeout), f"--endpoints={self.endpoint(*at)}", *flags(self.certificate(certificate)), *([f"--user={user}"] if user else []), *words,
                   environment=self.environment)

    def client(self, name, password, node="n1", certificate="stranger", db=1, **more):
        at = self.certificate(certificate)
        return plain_redis(self.nodes[node]["address"], 6379, db=db, username=name, password=password, ssl=True,
                           ssl_ca_certs=f"{at}/ca.crt", ssl_certfile=f"{at}/tls.crt", ssl_keyfile=f"{at}/tls.key",
                           decode_responses=True, **more)

    def does(self, *words, stdin=""):
        done = self.coterie(*words, stdin=stdin)
        claim(done.code == 0, f"coterie {' '.join(map(str, words))}", done)
        return done.out


def denied(result):
    return result.code != 0 and "permission denied" in result.err


def users_are_made(demo):
    password = ["--new-password-file", "-"]
    wait_for("every node knows of users", lambda: demo.coterie("user", "add", "root", *password, stdin="r00t\n").code == 0)
    demo.does("user", "add", "alice", *password, stdin="pa:ss\n")
    demo.does("user", "grant", "alice", "read,write", "main", "--prefix", "app/")
    demo.does("user", "add", "client", "--no-password")
    demo.does("user", "grant", "client", "--role", "root")
    claim(demo.ctl("put", "app/0", "before").code == 0, "until they are asked for nobody has to be one")
    demo.does("auth", "enable")
    listed = demo.coterie("user", "list", "--output", "json").json()
    claim(listed["enabled"] and [user["name"] for user in listed["users"]] == ["alice", "client", "root"], "the list", listed)
    claim("read,write main app/*" in demo.does("user", "list"), "for people")


def etcd_asks(demo):
    for node in demo.nodes:
        wait_for(f"{node} asks", lambda: "user name is empty" in demo.ctl("get", "app/0", at=[node]).err)
        put = demo.ctl("put", f"app/{node}", "1", user="alice:pa:ss", at=[node])
        claim(put.out == "OK\n", f"alice writes at {node}", put)
        claim(denied(demo.ctl("get", "other", user="alice:pa:ss", at=[node])), "and reads nothing else")
        claim(denied(demo.ctl("get", "app/", "b", user="alice:pa:ss", at=[node])), "nor beyond the end")
    wrong = demo.ctl("get", "app/0", user="alice:guess")
    nobody = demo.ctl("get", "app/0", user="nobody:guess")
    claim("invalid user ID or password" in wrong.err, "a wrong password", wrong)
    claim(wrong.err.splitlines()[-1] == nobody.err.splitlines()[-1], "an unknown user reads the same", wrong, nobody)
    claim("user name is empty" in demo.ctl("get", "app/0").err, "a certificate of nobody's is nobody")
    claim(demo.ctl("get", "app/0", certificate="alice").out == "app/0\nbefore\n", "alice's is alice")
    claim(denied(demo.ctl("put", "other", "1", certificate="alice")), "with her grants")
    for words in (["role", "add", "ops"], ["role", "grant-permission", "ops", "--prefix=true", "readwrite", "ops/"],
                  ["user", "add", "bob:b"], ["user", "grant-role", "bob", "ops"]):
        made = demo.ctl(*words, user="root:r00t")
        claim(made.code == 0, f"etcdctl {words}", made)
    claim(demo.ctl("put", "ops/1", "x", user="bob:b").code == 0, "etcd's users are users")
    claim(denied(demo.ctl("user", "list", user="bob:b")), "and no more")


def redis_asks(demo):
    for node in demo.nodes:
        alice = demo.client("alice", "pa:ss", node)
        claim(alice.set("app/r", node) and alice.get("app/r") == node, f"alice sets at {node}")
        for command in (lambda: alice.get("other"), lambda: alice.keys("*"), lambda: alice.flushdb(),
                        lambda: alice.eval("return redis.call('get', 'other')", 0),
                        lambda: alice.pipeline().set("app/1", 1).set("other", 1).execute(),
                        lambda: alice.acl_setuser("eve", enabled=True)):
            try:
                claim(False, "alice may not do that", command())
            except (redis.exceptions.NoPermissionError, redis.exceptions.ExecAbortError, redis.exceptions.ResponseError) as no:
                claim("permission" in str(no) or "EXECABORT" in str(no) or "Transaction" in str(no), "NOPERM", no)
        claim("app/r" in alice.keys("app/*"), "names below her own prefix are hers")
    for name, password in (("alice", "guess"), ("nobody", "guess")):
        try:
            claim(False, "that is no password", demo.client(name, password).ping())
        except (redis.exceptions.AuthenticationError, redis.exceptions.ResponseError) as no:
            claim("WRONGPASS" in str(no) or "invalid username-password" in str(no), "WRONGPASS", no)
    try:
        claim(False, "nobody is served", demo.client(None, None).get("app/r"))
    except (redis.exceptions.AuthenticationError, redis.exceptions.ResponseError) as no:
        claim("uthentication" in str(no), "NOAUTH", no)
    claim(demo.client(None, None, certificate="alice").acl_whoami() == "alice", "a certificate is a user here, too")
    root = demo.client("root", "r00t")
    claim(root.acl_setuser("carol", enabled=True, passwords=["+c"], keys=["app/*"], categories=["+@all", "-@dangerous"]), "ACL SETUSER")
    wait_for("carol is known everywhere", lambda: all(
        demo.client("root", "r00t", node).acl_getuser("carol") for node in demo.nodes))
    claim(demo.client("carol", "c", "n2", db=0).set("app/r", "carol"), "carol writes at another node")
    claim(denied(demo.ctl("get", "app/0", user="carol:c")), "rules that only Redis has are heeded by keeping her there")


def redis_speaks_as_redis(demo):
    """The same words to both; what differs by nature, hashes of passwords, is not asked for."""
    words = ["ACL CAT", "ACL CAT scripting", "ACL CAT nosuch", "ACL SETUSER dave on >p ~app:* &news.* +@all -@dangerous",
             "ACL SETUSER dave +nosuch", "ACL SETUSER dave foo", "ACL SETUSER dave <zz", "ACL GETUSER nosuch",
             "ACL DRYRUN dave SET app:1 2", "ACL DRYRUN dave SET b 2", "ACL DRYRUN dave FLUSHALL", "ACL DRYRUN dave GET app:1",
             "ACL DRYRUN dave COPY app:1 b", "ACL DRYRUN dave PUBLISH other x", "ACL DRYRUN nobody GET a", "ACL DRYRUN dave nosuch",
             "ACL GENPASS 0", "ACL DELUSER default", "ACL DELUSER dave nosuch"]
    with tempfile.TemporaryDirectory() as home:
        peer = subprocess.Popen(["redis-server", "--bind", f"{NETWORK}.99", "--port", "6379", "--save", "", "--dir", home,
                                 "--protected-mode", "no"], stdout=subprocess.DEVNULL)
        try:
            theirs = lambda line: run("redis-cli", "-h", f"{NETWORK}.99", *line.split())
            ours = lambda line: run("redis-cli", "-h", demo.nodes["n1"]["address"], "--tls", *flags(demo.certificate("stranger")),
                                    "--user", "root", "--pass", "r00t", "--no-auth-warning", *line.split())
            wait_for("redis-server answers", lambda: theirs("PING").out == "PONG\n")
            for line in words:
                theirs_said, ours_said = theirs(line).out, ours(line).out
                if line == "ACL CAT":  # Redis 7.0 has no arrays
                    theirs_said, ours_said = theirs_said.replace("array\n", ""), ours_said.replace("array\n", "")
                if line == "ACL CAT scripting":  # not every command is in both
                    theirs_said, ours_said = "eval" in theirs_said, "eval" in ours_said
                claim(theirs_said == ours_said, line, theirs_said, ours_said)
        finally:
            peer.terminate()
            peer.wait()


def keys_are_asked_for_in_sql_too(demo):
    def psql(user, password, text):
        at = demo.certificate("stranger")
        tls = {"PGPASSWORD": password, "PGSSLROOTCERT": f"{at}/ca.crt", "PGSSLCERT": f"{at}/tls.crt", "PGSSLKEY": f"{at}/tls.key"}
        return run("psql", "-X", "-At", "-h", demo.nodes["n1"]["address"], "-U", user, "-c", text, "postgres", environment=tls)
    wait_for("there is a database", lambda: psql("root", "r00t", "SELECT 1").code == 0, evidence=lambda: psql("root", "r00t", "SELECT 1"))
    demo.does("user", "add", "clerk", "--new-password-file", "-", stdin="ink\n")
    demo.does("user", "grant", "clerk", "read,write", "postgres", "--prefix", "till/")
    wait_for("redis() changes what its user may", lambda: psql("clerk", "ink", "SELECT redis('SET', 'till/1', 5)").out == "OK\n")
    refused = psql("clerk", "ink", "SELECT redis('RENAME', 'till/1', 'safe/1')")
    claim(refused.code != 0 and "NOPERM" in refused.err, "and nothing else", refused)
    demo.does("user", "remove", "clerk")


def operators_are_asked(demo):
    at = f"{demo.nodes['n1']['address']}:7070"
    secure = flags(demo.certificate("stranger"))
    page = lambda path, *words: run("curl", "-sS", "-w", " %{http_code}", *secure, *words, f"https://{at}{path}").out
    claim(page("/healthz").endswith("ok\n 200"), "health is open")
    claim(page("/status").endswith(" 401"), "what is inside is not", page("/status"))
    claim(page("/status", "-u", "alice:pa:ss").endswith(" 200"), "to users it is")
    claim(page("/users", "-u", "alice:pa:ss").endswith(" 403"), "who may do what is root's")
    mine = ["--endpoints", at, "--certs", demo.certificate("stranger"), "--user", "alice", "--password-file", "-"]
    token = demo.coterie("user", "token", *mine, stdin="pa:ss\n")
    claim(token.code == 0, "alice has a token", token)
    bearer = f"authorization: Bearer {token.out.strip()}"
    claim(page("/status", "-H", bearer).endswith(" 200"), "which stands for her")
    refused = demo.coterie("keyspace", "drop", "cart", "--yes", *mine, stdin="pa:ss\n")
    claim(refused.code == 3 and "COT-0008 User 'alice' lacks admin permission on keyspace " in refused.err,
          "she may not drop what is not hers", refused)
    guess = demo.coterie("status", *mine, stdin="guess\n")
    claim(guess.code != 0, "a guess is refused", guess)


def what_is_taken_is_gone(demo):
    demo.does("user", "revoke", "alice", "read,write", "main", "--prefix", "app/")
    for node in demo.nodes:
        wait_for(f"{node} knows", lambda node=node: denied(demo.ctl("get", "app/0", user="alice:pa:ss", at=[node])))
    told = wait_for("the log has it", lambda: (lambda said: said if "wrong name or password" in said and "UserAdd" in said and
                                               "POST /users" in said else None)(demo.does("audit", "--lines", "1000")))
    claim("r00t" not in told and "pa:ss" not in told, "and no password", told)
    with tempfile.NamedTemporaryFile("r") as out, open(out.name, "w") as into:
        follower = subprocess.Popen([BINARY, "audit", "--follow", "--lines", "1", "--output", "json"], stdout=into, env=demo.environment)
        try:
            lines = lambda name: [json.loads(line) for line in Path(out.name).read_text().split("\n")[:-1] if name in line]
            wait_for("who follows the log has its last line", lambda: lines(""))
            for name, node in (("mallory", "n1"), ("trudy", "n2")):
                demo.ctl("user", "add", f"{name}:x", user="root:r00t", at=[node])
                wait_for(f"and what comes at {node}", lambda name=name: "UserAdd" in str(lines(name)), evidence=lambda: lines(""))
            added = [line["node"] for line in lines("mallory") if line["action"] == "UserAdd"]
            claim(added == ["n1"], "each line once", lines(""))
        finally:
            follower.terminate()
            follower.wait()
    demo.does("auth", "disable")
    wait_for("nobody is asked any more", lambda: demo.ctl("get", "app/0").code == 0)


def the_worst_day(demo):
    """Two of three machines are gone, and the third has been started anew: who was a user may look, and save what is left; so
    may who owns the data directory, if no password is known any more."""
    demo.does("auth", "enable")
    wait_for("n3 has all of it", lambda: demo.ctl("get", "app/n3", "--consistency=s", user="root:r00t", at=["n3"]).out == "app/n3\n1\n")
    for name in ("n1", "n2", "n3"):
        demo.coterie("fault", "kill", name)
    demo.does("fault", "restart", "n3")
    at = f"{demo.nodes['n3']['address']}:7070"
    wait_for("it is there", lambda: run("curl", "-sS", *flags(demo.certificate("stranger")), f"https://{at}/healthz").code == 0)
    stranger = ["--endpoints", at, "--certs", demo.certificate("stranger")]
    root, owner = ["--user", "root", "--password-file", "-"], ["--certs", demo.certificate("stranger"), "--owner-of", demo.directory / "n3"]
    status = lambda *words, **more: demo.coterie("status", "--output", "json", *words, **more)
    sees = lambda found: found.code == 6 and any(node["name"] == "n3" and node["state"] != "unreachable" for node in found.json()["nodes"])
    wait_for("root sees what is left", lambda: sees(status(*stranger, *root, stdin="r00t\n")),
             evidence=lambda: status(*stranger, *root, stdin="r00t\n"))
    read = demo.ctl("get", "app/n3", "--consistency=s", user="root:r00t", at=["n3"])
    claim(read.out == "app/n3\n1\n", "and reads what was there", read)
    put = demo.ctl("put", "app/n3", "2", user="root:r00t", at=["n3"], timeout="15s")
    claim(put.code != 0 and "conflicting" not in put.err, "nobody writes", put)
    guess = demo.coterie("status", *stranger, *root, stdin="guess\n")
    claim(guess.code != 0, "a guess is refused", guess)
    saved = demo.coterie("recover", demo.path / "by-root", "--yes", *stranger, *root, stdin="r00t\n")
    # If n3 led, its log has the put that timed out.
    complete = lambda found: found.code == (8 if "not known to be committed" in found.out else 0) and "FAILED" not in found.out
    claim(complete(saved) and "n1, n2 did not answer" in saved.out, "root saves it", saved)
    file = demo.directory / "n3" / "owner"
    claim(file.stat().st_mode & 0o777 == 0o600, "what makes an owner is the owner's", oct(file.stat().st_mode))
    wait_for("who has the data directory looks without being a user", lambda: sees(status(*owner)), evidence=lambda: status(*owner))
    doctor = demo.coterie("doctor", "--data-dir", demo.path, *owner)
    claim("no_control" in doctor.out or "node n1" in doctor.out, "the doctor, too", doctor)
    doctor = demo.coterie("doctor", "--config", demo.directory / "n3.toml")
    claim(":2379 is in use by this node" in doctor.out and "node n1" in doctor.out, "who is its owner by the configuration alone", doctor)
    saved = demo.coterie("recover", demo.path / "by-owner", "--yes", *owner)
    claim(complete(saved) and "Wrote the backup" in saved.out and "Skipped" not in saved.err, "and saves the same", saved)
    sealed = [demo.coterie("backup", "verify", demo.path / name) for name in ("by-root", "by-owner")]
    claim(all(one.code == 0 for one in sealed), "both are sound", *sealed)
    more = demo.coterie("user", "add", "eve", "--no-password", *owner)
    claim(more.code != 0 and "COT-0008" in more.err, "an owner makes no users", more)


def everything():
    with Cluster() as demo:
        users_are_made(demo)
        etcd_asks(demo)
        redis_asks(demo)
        redis_speaks_as_redis(demo)
        keys_are_asked_for_in_sql_too(demo)
        operators_are_asked(demo)
        what_is_taken_is_gone(demo)
        the_worst_day(demo)


if __name__ == "__main__":
    main(everything)
