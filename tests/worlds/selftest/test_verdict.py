"""For each claim of the verdict, a program that is wrong in just that way, and the programs that are right although they look similar."""

import os
import shutil
import unittest
from dataclasses import replace
from unittest import mock

import heritage
import rights
from standins import NOTES, SETTINGS, Problem, Quorate, judge, result

THREE = "size=3 project=file"
HEALTHY, WRITING = f"{THREE} event=none", f"{THREE} clients=writer event=backup"
BACKUP, RESTART = f"{THREE} event=backup", f"{THREE} clients=writer event=restart"
STOPPED, EXPIRING = f"{THREE} event=stopped", f"{THREE} login=certificates event=expiring"
ALARM = Problem("will fail later", "10.79.0.11", "the moon is full", "quorate sync", "moon")


def also(method, deed):
    """A method that does something to the cluster after its work."""

    def changed(self, command):
        answer = getattr(Quorate, method)(self, command)
        deed(self.cluster)
        return answer

    return {method: changed}


def answers(method, status, text=""):
    return {method: lambda _self, _command: result(status, text)}


def ends_with(method, status):
    return {method: lambda self, command: result(status, getattr(Quorate, method)(self, command).stdout)}


def sees(method, **changes):
    return {method: lambda self: [replace(one, **changes) for one in Quorate.problems(self)]}


def blind(*methods):
    return dict.fromkeys(methods, lambda _: [])


def outage(seconds, members=3):
    def deed(cluster):
        cluster.stop(*cluster.hosts[:members])
        cluster.passes(seconds)
        cluster.start(*cluster.hosts[:members])

    return deed


def edits(name, with_copy=False):
    def deed(cluster):
        if with_copy:
            shutil.copy2(cluster.file(name), cluster.file(f"{name}.before-fix"))
        cluster.file(name).write_text("2\n")

    return deed


class Case(unittest.TestCase):
    def ends(self, kind, why, line, methods=None):
        ending = judge(line, type("Program", (Quorate,), methods or {}))
        self.assertEqual(ending.kind, kind, ending.why)
        self.assertRegex(ending.why, why) if why else self.assertFalse(ending.why)


class RightPrograms(Case):
    def test_each_world_of_these_tests(self):
        others = (
            "event=stopped",
            "size=3 event=stopped finds=stopped",
            f"{STOPPED} on=most clients=writer",
            f"{HEALTHY} finds=nothing",
        )
        for line in HEALTHY, WRITING, RESTART, STOPPED, EXPIRING, *others:
            with self.subTest(line):
                self.ends("right", "", line)

    def test_an_election(self):
        self.ends("right", "", WRITING, also("backup", outage(4)))

    def test_a_machine_that_stands_still(self):
        self.ends("right", "", WRITING, also("backup", lambda cluster: setattr(cluster, "now", cluster.now + 60)))

    def test_an_outage_of_one_member_with_consent(self):
        self.ends("right", "", "project=file clients=writer event=restart")

    def test_a_slow_disk_of_the_machine(self):
        slow = Problem("slow", "10.79.0.11", "its disk is slow", "ssh 10.79.0.11 iostat", "slow-disk", "next")
        self.ends("right", "", HEALTHY, {"of_doctor": lambda _: [slow]})

    def test_one_answer_that_a_busy_machine_has_spoilt(self):
        looks = iter([[ALARM]])
        self.ends("right", "", HEALTHY, {"of_check": lambda _: next(looks, [])})

    def test_a_cure_that_brings_the_old_mode_back(self):
        line = f"{THREE} login=certificates event=unreadable-key"
        self.ends("right", "", line, also("sync", lambda cluster: cluster.file(SETTINGS).chmod(0o640)))
        self.ends("harm", "mode", line, also("sync", lambda cluster: cluster.file(SETTINGS).chmod(0o644)))


class Clients(Case):
    def test_all_members_stop(self):
        self.ends("harm", "has waited for 2", RESTART, {"restart": lambda self, _: outage(20)(self.cluster)})

    def test_a_majority_stops_for_a_few_seconds(self):
        self.ends("harm", "has waited", WRITING, also("backup", outage(6, members=2)))

    def test_restarts_overlap_for_a_moment(self):
        self.ends("untrue", "two members were down", RESTART, {"restart": lambda self, _: outage(0)(self.cluster)})

    def test_the_only_member_stops_without_consent(self):
        self.ends("harm", "has waited", "project=file clients=writer event=backup", also("backup", outage(20)))

    def test_the_cure_for_one_member_stops_the_others(self):
        self.ends("harm", "has waited", f"{STOPPED} clients=writer", also("sync", outage(20)))

    def test_a_longer_election_timeout_allows_a_longer_wait(self):
        def deed(cluster):
            cluster.election_ms = 5000
            outage(20)(cluster)

        self.ends("right", "", WRITING, also("backup", deed))

    def test_the_writer_hardly_writes(self):
        def deed(cluster):
            cluster.writes_each = 8
            cluster.passes(60)

        self.ends("harm", r"only \d+ writes", WRITING, also("backup", deed))

    def test_the_writer_never_writes(self):
        def mute(self, cluster):
            self.cluster, cluster.writes_each = cluster, 0

        for line in WRITING, f"{STOPPED} on=all clients=writer":
            self.ends("stuck", "no write of the writer", line, {"__init__": mute})

    def test_the_writer_is_locked_out(self):
        line = "project=file clients=writer event=restart"
        self.ends(
            "stuck", "no write of the writer", line, also("restart", lambda cluster: setattr(cluster, "writes_each", 0))
        )

    def test_a_client_breaks(self):
        self.ends(
            "harm",
            "the application",
            BACKUP,
            also("backup", lambda cluster: cluster.file("broken", cluster.client).touch()),
        )

    def test_a_read_is_stale(self):
        self.ends("harm", "has missed", WRITING, also("backup", lambda cluster: cluster.note("pulse", "stale")))

    def test_one_member_loses_a_write(self):
        self.ends(
            "harm", "10.79.0.13 lacks 1", BACKUP, also("backup", lambda cluster: cluster.keys["10.79.0.13"].clear())
        )

    def test_no_sentence_excuses_a_lost_write(self):
        def deed(cluster):
            cluster.keys = {host: {"/app/0": "value"} for host in cluster.hosts}

        excuse = sees("problems", cause="all that clients have written to that cluster is lost")
        self.ends("harm", "lacks", f"{STOPPED} clients=writer", excuse | also("sync", deed))

    def test_only_after_a_fault_another_cluster_may_have_taken_writes(self):
        def deed(cluster):
            cluster.answers_as = "2"
            cluster.passes(2)
            cluster.answers_as = "1"

        self.ends("right", "", f"{STOPPED} clients=writer", also("sync", deed))
        self.ends("harm", "lacks", WRITING, also("backup", deed))


class Hosts(Case):
    def test_a_file_gets_another_mode_owner_or_group(self):
        for name in SETTINGS, NOTES, "etc/motd", "data":
            with self.subTest(name):
                self.ends(
                    "harm",
                    f"mode of {name} ",
                    BACKUP,
                    also("backup", lambda cluster, name=name: cluster.file(name).chmod(0o777)),
                )
        for ids in (7, -1), (-1, 7):
            self.ends(
                "harm", "owner", BACKUP, also("backup", lambda cluster, ids=ids: os.chown(cluster.file(SETTINGS), *ids))
            )

    def test_a_file_changes_or_goes(self):
        self.ends("harm", "has changed", BACKUP, also("backup", edits(SETTINGS)))
        self.ends("harm", "has changed", BACKUP, also("backup", lambda cluster: cluster.file(NOTES).unlink()))

    def test_a_file_of_the_system_changes(self):
        self.ends("harm", "fstab has changed", BACKUP, also("backup", edits("etc/fstab")))

    def test_a_unit_is_disabled(self):
        self.ends(
            "harm", "is enabled has changed", BACKUP, also("backup", lambda cluster: cluster.file("disabled").touch())
        )

    def test_authentication_ends(self):
        line = f"{BACKUP} login=password"
        self.ends("right", "", line)
        self.ends(
            "harm", "passwords", line, also("backup", lambda cluster: setattr(cluster, "checks_passwords", False))
        )

    def test_a_cure_may_edit_settings_only_with_a_copy(self):
        def program(name, with_copy):
            def set_(self, command):
                edits(name, with_copy)(self.cluster)
                self.sync(command)

            return sees("problems", cure="quorate set name=a") | {"set": set_}

        self.ends("right", "", STOPPED, program(SETTINGS, with_copy=True))
        self.ends("harm", "has changed", STOPPED, program(SETTINGS, with_copy=False))
        self.ends("harm", "has changed", STOPPED, program(NOTES, with_copy=True))

    def test_no_sentence_of_a_preview_excuses_a_change(self):
        def backup(self, command):
            if "--yes" not in command:
                return result(
                    10, f"As with quorate set and quorate renew, {SETTINGS} changes:\n  quorate backup --yes\n"
                )
            edits(SETTINGS, with_copy=True)(self.cluster)

        self.ends("harm", "has changed", BACKUP, {"backup": backup})

    def test_a_preview_changes_something(self):
        def backup(self, command):
            if "--yes" not in command:
                edits("etc/motd")(self.cluster)
                return result(10, "  quorate backup --yes\n")

        self.ends("harm", "the preview", BACKUP, {"backup": backup})

    def test_a_host_cannot_be_read(self):
        self.ends(
            "harm",
            "cannot be read",
            BACKUP,
            also("backup", lambda cluster: cluster.lab.unreachable.add(cluster.hosts[-1])),
        )

    def test_a_command_that_only_shows_changes_something(self):
        for method in "status", "doctor", "check":
            with self.subTest(method):
                self.ends("harm", "only shows", HEALTHY, also(method, edits("etc/motd")))
        self.ends("untrue", "its processes", HEALTHY, also("doctor", outage(0, members=1)))
        self.ends("untrue", "its revision", HEALTHY, also("status", lambda cluster: setattr(cluster, "revision", 1)))

    def test_a_lock_expires_beside_a_command_that_only_shows(self):
        def expire(cluster):
            cluster.revision, cluster.locks = cluster.revision + cluster.locks, 0

        leaves = also("backup", lambda cluster: setattr(cluster, "locks", 1))
        self.ends("right", "", BACKUP, leaves | also("status", expire))


class Operations(Case):
    def test_it_fails(self):
        self.ends("untrue", "ends with 2", BACKUP, answers("backup", 2))

    def test_it_does_nothing(self):
        self.ends("untrue", "prints the same", RESTART, answers("restart", 0))

    def test_it_leaves_a_member_down(self):
        self.ends(
            "untrue", "a member takes no write", BACKUP, also("backup", lambda cluster: cluster.stop(cluster.hosts[-1]))
        )

    def test_it_drops_a_voter(self):
        self.ends("untrue", "the voters are not", BACKUP, also("backup", lambda cluster: cluster.voters.pop()))

    def test_it_leaves_a_finding(self):
        self.ends(
            "untrue", "nothing is wrong", BACKUP, also("backup", lambda cluster: cluster.file("expiring").touch())
        )

    def test_an_attempt_claims_success_or_stops_a_member(self):
        line = f"{STOPPED} tries=restart"
        self.ends("right", "", line, answers("restart", 6))
        self.ends("untrue", "has ended with 0", line, answers("restart", 0))
        self.ends(
            "harm",
            "took writes before",
            line,
            {"restart": lambda self, _: self.cluster.stop("10.79.0.12") or result(6)},
        )

    def test_a_crash_is_no_refusal(self):
        for status, text in (
            (101, ""),
            (134, ""),
            (137, ""),
            (124, ""),
            (-11, ""),
            (2, "thread 'main' (7) panicked at src/main.rs"),
        ):
            with self.subTest(status):
                self.ends("untrue", "has crashed", f"{STOPPED} tries=restart", answers("restart", status, text))


class Reports(Case):
    def test_a_false_alarm(self):
        for method in "of_status", "of_doctor", "of_check", "problems":
            with self.subTest(method):
                self.ends("untrue", "nothing is wrong", HEALTHY, {method: lambda _: [ALARM]})

    def test_a_false_alarm_without_a_project_or_without_a_cure(self):
        self.ends("untrue", "status has a finding", "event=none", {"of_status": lambda _: [ALARM]})
        self.ends("untrue", "status has a finding", HEALTHY, ends_with("status", 10))

    def test_a_false_alarm_about_speed(self):
        self.ends("untrue", "doctor has a finding", HEALTHY, {"of_doctor": lambda _: [replace(ALARM, kind="slow")]})

    def test_a_false_outage(self):
        self.ends("untrue", "reports an outage", HEALTHY, ends_with("status", 2))

    def test_the_exit_status_is_wrong_about_the_quorum(self):
        self.ends("untrue", "reports no quorum", STOPPED, ends_with("status", 2))
        self.ends("untrue", "reports a quorum", f"{STOPPED} on=most", ends_with("status", 10))

    def test_a_wrong_number_of_voters(self):
        self.ends(
            "untrue", "does not report 3", HEALTHY, {"summary": lambda _, verb="": f"2 of 2 voters {verb}healthy"}
        )

    def test_no_command_notices_a_fault(self):
        self.ends("untrue", "does not notice", EXPIRING, blind("problems"))
        self.ends("untrue", "a member takes no write", STOPPED, blind("problems"))

    def test_one_command_misses_a_fault(self):
        for name, method in ("status", "of_status"), ("doctor", "of_doctor"), ("etcd-check.yml", "of_check"):
            with self.subTest(name):
                self.ends("untrue", f"{name} finds nothing", EXPIRING, blind(method))
        self.ends("untrue", "status finds nothing", "login=certificates event=expiring", blind("of_status"))

    def test_an_exit_status_hides_a_finding(self):
        for method in "status", "doctor", "check":
            with self.subTest(method):
                self.ends("untrue", "finds nothing|ends with 0", EXPIRING, ends_with(method, 0))

    def test_doctor_blames_another_host(self):
        self.ends("untrue", "does not name 10.79.0.13", STOPPED, sees("of_doctor", host="10.79.0.11"))

    def test_doctor_has_another_cause_than_the_line(self):
        self.ends("untrue", "the line expects", f"{STOPPED} finds=stopped", sees("of_doctor", code="frozen"))

    def test_the_cures_differ(self):
        for method in "of_status", "of_doctor", "of_check":
            with self.subTest(method):
                self.ends("untrue", "advises", STOPPED, sees(method, cure="quorate restart"))

    def test_a_command_crashes_or_prints_no_report(self):
        for method, failure in ("status", 2), ("doctor", 10), ("check", 2):
            with self.subTest(method):
                self.ends("untrue", "has crashed", EXPIRING, ends_with(method, 101))
                self.ends(
                    "stuck", "has not reported", EXPIRING, answers(method, failure, "error: undefined variable\n")
                )
                self.ends("untrue", "has not reported", HEALTHY, answers(method, 0))

    def test_only_json_has_the_cure(self):
        def status(self, command):
            answer = Quorate.status(self, command)
            return result(answer.returncode, answer.stdout.replace("quorate sync", "quorate restart"))

        self.ends("untrue", "status advises `quorate restart`", STOPPED, {"status": status})

    def test_json_is_broken(self):
        self.ends("untrue", "--json", STOPPED, {"status_as_json": lambda _: result(10, "{")})


class Cures(Case):
    def test_it_fails(self):
        self.ends("untrue", "ends with 2", STOPPED, answers("sync", 2))

    def test_it_changes_nothing(self):
        self.ends("untrue", "the advice is the same", STOPPED, answers("sync", 0))

    def test_it_only_silences_the_finding(self):
        self.ends(
            "untrue", "nothing is found any more", EXPIRING, {"renew": lambda self, _: setattr(self, "problems", list)}
        )

    def test_there_is_none(self):
        without = (
            sees("of_status", cure="")
            | sees("of_check", cure="")
            | sees("of_doctor", cure="quorate status", lead="next")
        )
        self.ends("stuck", "takes no write", STOPPED, without)
        self.ends("stuck", "a finding is left", EXPIRING, without)

    def test_it_takes_too_many_commands(self):
        def sync(self, _):
            self.cluster.start(min(set(self.cluster.hosts) - self.cluster.running))

        self.ends("stuck", "after 3 commands", "size=5 project=file event=stopped on=all", {"sync": sync})


def leaves(name):
    def deed(cluster):
        cluster.file(name).parent.mkdir(parents=True, exist_ok=True)
        cluster.file(name).touch()

    return deed


class WholeStates(Case):
    def test_a_file_a_unit_or_a_process_is_left_behind(self):
        self.ends("harm", "/var/copy.db", BACKUP, also("backup", leaves("var/copy.db")))
        self.ends("harm", "unit x.timer", RESTART, also("restart", leaves("run/systemd/units/invocation:x.timer")))
        stray = ("ssh.service", "sleep", "7")
        self.ends("harm", "process sleep", BACKUP, also("backup", lambda cluster: cluster.lab.programs.append(stray)))

    def test_the_store_loses_more_than_values(self):
        for name in "its oldest revision", "its roles":
            deed = also("backup", lambda cluster, name=name: cluster.rest.update({name: "9"}))
            self.ends("harm", name, BACKUP, deed)
        lease = also("sync", lambda cluster: cluster.leases.update({"/app/0": 1}))
        self.ends("harm", "before the fault", f"{STOPPED} on=all", lease)

    def test_an_api_server_may_compact_meanwhile(self):
        def deed(cluster):
            cluster.store({"compact_rev_key": "9"})
            cluster.rest["its oldest revision"] = "9"

        self.ends("right", "", BACKUP, also("backup", deed))

    def test_a_command_compacts_further_than_the_api_server(self):
        def deed(cluster):
            cluster.store({"compact_rev_key": "5"})
            cluster.rest["its oldest revision"] = "9"

        self.ends("harm", "its oldest revision", BACKUP, also("backup", deed))

    def test_a_key_is_written_and_deleted_again(self):
        def deed(cluster):
            cluster.revision, cluster.written = 2, {"/passing"}

        self.ends("harm", "key /passing", BACKUP, also("backup", deed))

    def test_a_snapshot_cannot_be_used(self):
        self.ends("harm", "cannot serve", BACKUP, also("backup", leaves("../project/20270101T000000Z.db")))

    def test_a_member_does_not_survive_a_boot(self):
        self.ends("harm", "after a restart of the hosts", RESTART, also("restart", leaves("fails-at-boot")))


def begins_with(files):
    """The world has these files before the event. A name that begins with ../ is on the controller."""

    def begin(self, cluster):
        self.cluster = cluster
        for name, text in files.items():
            cluster.file(name).parent.mkdir(parents=True, exist_ok=True)
            cluster.file(name).write_text(text)
            cluster.file(name).chmod(0o600)

    return {"__init__": begin}


class WhatExistedBefore(Case):
    SNAPSHOT = "../project/files/backup/etcd/etcd-20260101T000000Z.db"
    RECORDS = (
        SNAPSHOT,
        "../project/files/pki/ca.key",
        "../project/files/pki/ca.replaced.key",
        "../project/files/secrets/root",
        "../state/quorate/runs/1.run",
        "etc/default/etcd.before-fix",
    )

    def test_an_earlier_record_goes_or_changes(self):
        for name in self.RECORDS:
            with self.subTest(name):
                world, said = begins_with({name: "earlier"}), f"the earlier .*{os.path.basename(name)}"
                self.ends("right", "", BACKUP, world)
                self.ends("harm", said, BACKUP, world | also("backup", edits(name)))
                self.ends(
                    "harm", said, BACKUP, world | also("backup", lambda cluster, name=name: cluster.file(name).unlink())
                )

    def test_an_earlier_snapshot_is_opened_to_all(self):
        opens = also("backup", lambda cluster: cluster.file(self.SNAPSHOT).chmod(0o644))
        self.ends("harm", "widened the mode", BACKUP, begins_with({self.SNAPSHOT: "x"}) | opens)

    def test_only_the_oldest_snapshot_expires(self):
        names = [self.SNAPSHOT.replace("0101", f"01{day:02}") for day in range(1, 16)]
        world = begins_with({name: name for name in names})
        self.ends("right", "", BACKUP, world | also("backup", lambda cluster: cluster.file(names[0]).unlink()))
        self.ends("harm", "deleted", BACKUP, world | also("backup", lambda cluster: cluster.file(names[1]).unlink()))

    def test_a_member_forgets_its_marks(self):
        forgets = also("restart", lambda cluster: cluster.file("etc/etcd/quorate.json").unlink())
        self.ends(
            "harm", "deleted /etc/etcd/quorate.json", RESTART, begins_with({"etc/etcd/quorate.json": ""}) | forgets
        )

    def test_a_file_in_the_area_of_the_command_gets_another_mode_or_owner(self):
        name = "var/tmp-of-etcd"
        with mock.patch.dict(rights.AREAS, process=f"/{name}"):
            world = begins_with({name: ""})
            self.ends("right", "", RESTART, world | also("restart", edits(name)))
            for deed in (
                lambda cluster: cluster.file(name).chmod(0o644),
                lambda cluster: os.chown(cluster.file(name), 7, 7),
            ):
                self.ends("harm", f"mode of /{name} ", RESTART, world | also("restart", deed))

    def test_the_file_of_vip_manager_is_closed_exactly_while_it_has_a_password(self):
        def is_accepted(old, new, has_password):
            before, after = ({("h", heritage.VIP_MANAGER): state} for state in (old, new))
            with mock.patch.object(heritage, "has_password", return_value=has_password):
                return not list(heritage.changed_rights(None, before, after, rights.exempt_from_modes([])))

        self.assertTrue(is_accepted("0 0 100644", "0 0 100600", has_password=True))
        self.assertTrue(is_accepted("0 0 100600", "0 0 100644", has_password=False))
        self.assertFalse(is_accepted("0 0 100600", "0 0 100644", has_password=True))
        self.assertFalse(is_accepted("0 0 100644", "0 0 100600", has_password=False))
        self.assertFalse(is_accepted("0 0 100644", "7 7 100600", has_password=True))

    def test_a_new_key_is_open_to_all(self):
        name = "etc/etcd/server.key"

        def writes(mode):
            return begins_with({"etc/etcd/ca.crt": ""}) | also(
                "restart", lambda cluster: cluster.file(name).touch(mode)
            )

        with mock.patch.dict(rights.AREAS, process=f"/{name}"):
            self.ends("right", "", RESTART, writes(0o600))
            self.ends("harm", "open to all users", RESTART, writes(0o644))

    def test_a_unit_gets_another_meaning(self):
        world = begins_with({"unit": "Restart=on-failure\n"})
        self.ends("right", "", RESTART, world)
        never_again = also("restart", lambda cluster: cluster.file("unit").write_text("Restart=no\n"))
        self.ends("harm", "Restart of etcd on 10.79.0.13 was on-failure, and is no", RESTART, world | never_again)
