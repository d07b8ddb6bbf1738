import json
import unittest

from release import verdicts
from release.verdicts import Output

FAULTS = {
    "ok": True,
    "conclusion": "passed",
    "failures": [],
    "minutes": 20.5,
    "rate": 800,
    "faults": {f"kind-{number}": 8 for number in range(49)} | {"rolling-upgrade": 1},
    "not_run": [],
}
SIMULATION = FAULTS | {"seeds": {"first": 7, "count": 1000}, "operations": 600_000, "faults": {"kill": 12_000}}
POWER = {
    "ok": True,
    "not_run": [],
    "modes": {"shipped": {"cuts": {"whole": 1000}, "flips": {"whole": 400, "refused": 600}, "findings": []}},
}
MATRIX = "running 12 of 90 cells\ntest result: ok. 4 passed; 0 failed; 0 ignored; 0 measured; 0 filtered out; finished"

LONG_FAULTS = verdicts.real_faults(18, needs_all_kinds=True)


def judged(judge, report, status=0):
    return judge(Output(status, "last line", json.dumps(report)))


class Verdicts(unittest.TestCase):
    def test_complete_runs_pass(self):
        for judge, report in [
            (LONG_FAULTS, FAULTS),
            (verdicts.upgrade, FAULTS),
            (verdicts.simulation, SIMULATION),
            (verdicts.power, POWER),
        ]:
            self.assertEqual(judged(judge, report).verdict, "passed")
            self.assertEqual(judged(judge, report, status=1), ("failed", "exit code 1: last line"))
            self.assertEqual(judged(judge, report | {"not_run": ["pause"]}), ("failed", "not run: pause"))

    def test_short_run_may_leave_a_fault_to_the_long_one(self):
        judge = verdicts.real_faults(6, needs_all_kinds=False)
        self.assertEqual(judged(judge, FAULTS | {"not_run": ["take-over"]}).verdict, "passed")

    def test_run_that_is_ok_fails_below_a_minimum(self):
        for judge, report, remark in [
            (LONG_FAULTS, FAULTS | {"minutes": 12.0}, "12.0 minutes, fewer than 18"),
            (LONG_FAULTS, FAULTS | {"rate": 50}, "50 operations a second, fewer than 250"),
            (LONG_FAULTS, FAULTS | {"faults": {"pause": 400}}, "1 kinds, fewer than 50"),
            (LONG_FAULTS, FAULTS | {"faults": dict.fromkeys(FAULTS["faults"], 1)}, "50 faults, fewer than 180"),
            (verdicts.upgrade, FAULTS | {"faults": {}}, "0 faults of the upgrade, fewer than 1"),
            (verdicts.simulation, SIMULATION | {"seeds": {"count": 999}}, "999 seeds, fewer than 1,000"),
        ]:
            self.assertEqual(judged(judge, report), ("failed", remark))

    def test_only_a_broken_promise_is_a_violation(self):
        failures = [{"what": "no time", "conclusion": "inconclusive"}, {"what": "lost", "conclusion": "violated"}]
        report = FAULTS | {"ok": False, "failures": failures}
        self.assertEqual(judged(LONG_FAULTS, report | {"conclusion": "violated"}, 1), ("violated", "lost"))

        inconclusive = judged(LONG_FAULTS, report | {"conclusion": "inconclusive"}, 1)
        self.assertEqual(inconclusive, ("failed", "inconclusive: no time"))

    def test_missing_or_strange_report_fails(self):
        for report in ["", "null", '{"ok": true}']:
            self.assertEqual(LONG_FAULTS(Output(0, "", report)).verdict, "failed")

    def test_benchmark_that_leaves_out_a_design_fails(self):
        for note in [
            "Left out: etcd. Run: .ci/tools/install bench",
            "The previous release is left out: scripts/build/previous-release has not built it",
            "To compare with PostgreSQL and Redis: apt-get install postgresql redis-server",
        ]:
            self.assertEqual(verdicts.by_status(Output(0, f"first\n{note}\nlast")), ("failed", note))

    def test_matrix_must_run_cells_and_all_its_tests(self):
        self.assertEqual(verdicts.matrix(Output(0, MATRIX)), ("passed", "12 of 90 cells"))
        for log in [MATRIX.replace("running 12", "running 0"), MATRIX.replace("0 filtered", "10 filtered"), ""]:
            self.assertEqual(verdicts.matrix(Output(0, log)).verdict, "failed")
