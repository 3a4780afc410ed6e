#!/usr/bin/env python3
"""Every example that a command's help shows does what it says, on a demo; and what is made from the commands
themselves, completion and manual pages, is whole."""

import os
import re
import shutil
import subprocess

from demo_cluster import BINARY, DemoCluster, claim, main, run, shared_cluster, skip, wait_for


def commands():
    """All of them, as `coterie help` takes them."""
    script = run(BINARY, "completion", "bash").out
    return re.findall(r"^    '([^']*)'\) words=", script, re.M)


def examples(command):
    text = run(BINARY, "help", *command.split()).out
    shown = text.partition("Examples:\n")[2]
    return re.findall(r"^  (\S.*)$", shown.split("\n\n")[0], re.M)


def every_example():
    with DemoCluster(nodes=3) as demo:
        tools = demo.path / "bin"
        tools.mkdir()
        (tools / "coterie").symlink_to(BINARY)
        environment = {**os.environ, **demo.environment, "PATH": f"{tools}:{os.environ['PATH']}"}
        # A second after their start nodes know that all of them have this kind.
        wait_for("a primary keyspace can be made",
                 lambda: demo.coterie("keyspace", "create", "probe", "--replication", "primary").code == 0)
        ran = set()  # a command shows those of the one above it, too
        notes = {" ".join(one["path"].split()[1:]): one["notes"] for one in command_tree()}
        first_with_notes = {}  # many commands share their notes, and each call of `help` starts a process
        for command in commands():
            first_with_notes.setdefault(notes.get(command, command), command)
        for command in first_with_notes.values():
            for line in examples(command):
                if line in ran:
                    continue
                ran.add(line)
                line = line.replace("/backups", f"{demo.path}/backups").replace("/tmp/coterie-man", f"{demo.path}/man")
                follows = command == "feed" or "backup archive" in line  # until it is interrupted
                done = subprocess.run(["timeout", "5" if follows else "300", "bash", "-c", line], capture_output=True, text=True,
                                      env=environment, cwd=demo.path)
                claim(done.returncode == (124 if follows else 0), f"`{line}`, an example of `{command}`, works", done)
        claim(len(ran) >= 15, "there are examples", ran)


def completion():
    script = run(BINARY, "completion", "bash").out
    ask = 'COMP_WORDS=("$@"); COMP_CWORD=$(($# - 1)); _coterie; echo "${COMPREPLY[@]}"'
    for words, expected in [(["ke"], "keyspace"), (["keyspace", "ex"], "explain"), (["status", "--wa"], "--wait --watch"),
                            (["backup", "create", "--ra"], "--rate")]:
        done = run("bash", "-c", f"{script}\n{ask}", "bash", "coterie", *words)
        claim(done.out.split() == expected.split(), f"bash completes {words}", done)
    for shell in ("zsh", "fish"):
        made = run(BINARY, "completion", shell)
        claim(made.code == 0 and "keyspace" in made.out, f"{shell} has one, too", made)
        if shutil.which(shell):
            claim(run(shell, "-n", "/dev/stdin", stdin=made.out).code == 0, f"which {shell} takes")
        else:
            skip(f"the syntax of the completions for {shell}, which is not installed")


def manual():
    with shared_cluster(nodes=1) as demo:
        pages = demo.path / "man"
        claim(demo.coterie("man", pages).code == 0, "the manual pages are written")
        if not shutil.which("groff"):
            skip("the formatting of the manual pages, since groff is not installed")
        for page in [pages / "coterie.1", pages / "coterie-backup.1"]:
            shown = run("groff", "-man", "-Tascii", "-ww", page) if shutil.which("groff") else None
            claim(page.exists() and (shown is None or (shown.code == 0 and not shown.err)), f"{page.name} is sound", shown)
        claim("Back up keyspaces" in (pages / "coterie-backup.1").read_text(), "with what the help says")


def command_tree():
    """Every command, each before its subcommands."""
    found = [run(BINARY, "help", "--output", "json").json()]
    for command in found:
        found += command["commands"]
    return found


def everything_is_described():
    tree = command_tree()
    missing = [command["path"] for command in tree if not command["description"].endswith(".")]
    missing += [f"{command['path']} {option['synopsis']}"
                for command in tree for option in command["options"] if not option["description"]]
    claim(len(tree) > 100 and not missing, "every command and option has a description", missing)
    overview = run(BINARY, "--help").out
    absent = [command["path"] for command in tree[0]["commands"] if f"\n  {command['names'][0]} " not in overview]
    claim("\nSecurity:\n  auth " in overview and not absent, "the overview groups all commands", absent, overview)
    status = " ".join(run(BINARY, "status", "--help").out.split())
    claim(re.search(r"--timeout, --patience DURATION [^(]*\(default: \w+\)", status), "defaults are shown", status)


def standard_names():
    tree = command_tree()
    lone = [command["path"] for command in tree if ("list" in command["names"]) != ("ls" in command["names"])]
    claim(not lone, "list and ls are accepted in the same places", lone)
    for command in tree:
        for alias in command["names"][1:]:
            shown = run(BINARY, *command["path"].split()[1:-1], alias, "--help")
            claim(shown.code == 0 and f"Usage: {command['path']} " in shown.out, f"{alias} is `{command['path']}`", shown)
        for flags in (option["flags"] for option in command["options"] if "--patience" in option["flags"]):
            claim("--timeout" in flags, f"`{command['path']}` takes --timeout", flags)
    with shared_cluster(nodes=1) as demo:
        for flag in ("--timeout", "--patience"):
            done = demo.coterie("status", "--wait", "Healthy", flag, "120s", "--output", "JSON")
            claim(done.code == 0 and done.json()["nodes"], f"{flag} works, and values take any letter case", done)
        for words in (("create", "ls", "--no-password"), ("grant", "ls", "READ,Write", "main")):
            done = demo.coterie("user", *words)
            claim(done.code == 0, "an argument may be spelled like an alias", done)
        users = demo.coterie("user", "ls", "--output", "json").json()["users"]
        claim([(user["name"], len(user["grants"])) for user in users] == [("ls", 1)], "the aliases reach the commands", users)


def usage_errors():
    for words, expected in [(["keyspace", "lsit"], ["unknown command 'lsit'", "Did you mean `coterie keyspace list`?"]),
                            (["auth"], ["a command is required: enable, disable", "`coterie auth --help`"]),
                            (["version", "--output", "xml"], ["--output: 'xml' is not one of: json, text"])]:
        done = run(BINARY, *words)
        claim(done.code == 1 and all(text in done.err for text in expected), f"{words} is a usage error that names the cause", done)


main(completion, manual, everything_is_described, standard_names, usage_errors, every_example)
