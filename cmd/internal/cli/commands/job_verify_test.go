package commands

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"convoy/api"
	"convoy/cmd/internal/cli/commands/jobcmd"
	"convoy/digest"
	"convoy/internal/cluster/ledger"
	"convoy/internal/runs/verify"
	"convoy/internal/test/skip"
	"convoy/job"
	"convoy/test/clustertest"
)

// forge changes the gradient's digest of a step in a run's ledger: forge RUN STEP.
func forge(ts *testscript.TestScript, _ bool, args []string) {
	step, err := strconv.Atoi(args[1])
	ts.Check(err)
	file, err := ledgerFileOf(ts.MkAbs(args[0]))
	ts.Check(err)
	ts.Check(forged(file, step))
}

// ledgerFileOf is the one ledger in a run's folder.
func ledgerFileOf(dir string) (string, error) {
	files, err := filepath.Glob(filepath.Join(dir, "jobs", "*", "ledger"))
	if err == nil && len(files) != 1 {
		err = fmt.Errorf("%d ledgers in %s", len(files), dir)
	}
	return strings.Join(files, " "), err
}

// forged changes the gradient's digest of a step in a ledger of one of this
// package's small runs, and everything behind it so that all chains link.
func forged(path string, step int) error {
	var rows []*api.LedgerRow
	for row, err := range ledger.ReadRows(path) {
		if err != nil {
			return err
		}
		rows = append(rows, row)
	}
	l, err := ledger.Open(path, digest.Sum{})
	if err != nil {
		return err
	}
	chain0 := l.InitialChainHash()
	if err := errors.Join(l.Close(), os.Remove(path)); err != nil {
		return err
	}
	if l, err = ledger.Open(path, chain0); err != nil {
		return err
	}
	var head []byte
	chain := chain0
	for len(rows) > 0 {
		n := slices.IndexFunc(rows, func(r *api.LedgerRow) bool { return !bytes.Equal(r.RecordChain, rows[0].RecordChain) })
		if n < 0 {
			n = len(rows)
		}
		entry := &api.StepCommit{First: rows[0].Step, ChainBefore: bytes.Clone(chain[:])}
		for _, r := range rows[:n] {
			if int(r.Step) == step {
				r.GradientDigest = bytes.Repeat([]byte{7}, 16)
			}
			chain = digest.Next(chain, digest.Gradient(r.GradientDigest))
			row := &api.CommittedRow{
				GradientDigest: r.GradientDigest, StateDigest: r.StateDigest, LossSum: r.LossSum,
				Correct: r.Correct, Top5: r.Top5, Examples: r.Examples,
			}
			for _, s := range r.Shares {
				entry.Workers = append(entry.Workers, r.Workers[s.Worker])
				row.Shares = append(row.Shares, &api.Share{Worker: uint32(len(entry.Workers) - 1), Low: s.Low, High: s.High})
			}
			entry.Rows = append(entry.Rows, row)
		}
		head = ledger.NextRecordChainHash(head, entry, rows[0].UnixNanos)
		seq := job.Sequence{Train: 70, Test: 30, Epochs: 2, Batch: 16, MicroBatches: 8} // the sets of idx and small
		if err := l.Append(ledger.RowsFromCommit(seq, entry, rows[0].UnixNanos, head)...); err != nil {
			return err
		}
		rows = rows[n:]
	}
	return errors.Join(l.Sync(), l.Close())
}

// TestRecordsOfFolders: a run is verified as a whole and in parts, a record that was
// altered is not, and two runs are compared.
func TestRecordsOfFolders(t *testing.T) {
	skip.Long(t)
	t.Parallel()
	dir := t.TempDir()
	flags := append(tiny(t), "--set", "optimizer.momentum=0.5", "--set", "checkpoint.keep=9")
	a, b, c := filepath.Join(dir, "a"), filepath.Join(dir, "b"), filepath.Join(dir, "c")
	trained(t, append(flags, "--out", a)...)
	trained(t, append(flags, "--out", b, "--workers", "3")...)
	trained(t, append(flags, "--out", c, "--seed", "2")...)

	for _, part := range []struct {
		steps      string
		from, to   int
		start      int
		onThreads  string
		wantedNote string
	}{
		{":", 0, 12, 0, "1", ""},
		{"6:", 6, 12, 6, "3", ""},
		{"8:10", 8, 10, 6, "2", "note: no checkpoint of state 8; recomputing from state 6\n"},
	} {
		code, out, errs := ran(t, "job", "verify", a, "--steps", part.steps, "--threads", part.onThreads, "-o", "json")
		v := decode[jobcmd.VerdictJSON](t, out)
		v.Seconds = 0
		if want := (jobcmd.VerdictJSON{Job: a, From: part.from, To: part.to, Start: part.start, Verified: true, VerifiedSteps: part.to - part.from}); code != 0 || v != want || errs != part.wantedNote {
			t.Errorf("steps %s: exit code %d, %+v, %q, want %+v", part.steps, code, v, errs, want)
		}
	}
	if code, out, errs := ran(t, "job", "diff", a, b, "-o", "json"); code != 0 || errs != "" {
		t.Errorf("exit code %d, %q", code, errs)
	} else if p := decode[jobcmd.DiffJSON](t, out); !p.Equal || p.StepsA != 12 || p.StepsB != 12 || p.First != nil || !p.RecipesKnown {
		t.Errorf("one recipe, one worker and three: %+v", p)
	}
	if code, out, _ := ran(t, "job", "diff", a, c, "-o", "json"); code != 1 {
		t.Errorf("exit code %d", code)
	} else if p := decode[jobcmd.DiffJSON](t, out); p.Equal || p.First.Step != 0 || p.First.Field != "state_digest" || !slices.Equal(p.Recipe, []jobcmd.PairJSON{{Field: "seed", A: "1", B: "2"}}) {
		t.Errorf("another seed: %+v", p)
	}

	one, err := ledgerFileOf(a)
	two, err2 := ledgerFileOf(b)
	if err := errors.Join(err, err2, forged(two, 7)); err != nil {
		t.Fatal(err)
	}
	code, out, errs := ran(t, "job", "verify", b, "-o", "json")
	v := decode[jobcmd.VerdictJSON](t, out)
	if code != 1 || v.Verified || v.VerifiedSteps != 7 || v.First == nil || v.First.Step != 7 || v.First.Field != "gradient_digest" || v.First.Ledger != strings.Repeat("07", 16) || !strings.Contains(errs, "step 7 of "+b) {
		t.Errorf("a forged step: exit code %d, %+v, %q", code, v, errs)
	}
	if code, out, _ := ran(t, "job", "diff", one, b, "-o", "json"); code != 1 {
		t.Errorf("exit code %d", code)
	} else if p := decode[jobcmd.DiffJSON](t, out); p.First == nil || p.First.Step != 7 || p.First.Field != "gradient_digest" || len(p.Recipe) != 0 {
		t.Errorf("a forged step: %+v", p)
	}
}

// TestRecordsOfClusters: a cluster's job is verified with what comes over the wire
// (recipe, rows, checkpoint, manifest and shards), gradients rounded on theirs, and
// compared with itself.
func TestRecordsOfClusters(t *testing.T) {
	skip.Long(t)
	t.Parallel()
	c := clustertest.Start(t, clustertest.Config{Replicas: 3, Workers: 2})
	set := clustertest.Sharded()
	id := c.Submit("model: "+clustertest.Network+"\ndata: small\nepochs: 2\nbatch: 10\noptimizer: {lr: 0.5, momentum: 0.5}\nwire: bf16\n", set)
	c.WaitDone(id)
	steps := 2 * ((set.Manifest.Train+9)/10 + 1)
	at := []string{"--addr", c.Addresses()}
	code, out, errs := ran(t, append([]string{"job", "verify", id, "-o", "json"}, at...)...)
	if v := decode[jobcmd.VerdictJSON](t, out); code != 0 || !v.Verified || v.VerifiedSteps != steps || v.Start != 0 {
		t.Errorf("exit code %d, %+v, %q, want %d steps", code, v, errs, steps)
	}
	code, out, errs = ran(t, append([]string{"job", "verify", id, "--steps", strconv.Itoa(steps/2) + ":", "-o", "json"}, at...)...)
	if v := decode[jobcmd.VerdictJSON](t, out); code != 0 || !v.Verified || v.VerifiedSteps != steps/2 || v.Start != steps/2 || errs != "" {
		t.Errorf("the second epoch, from the checkpoint behind the first: exit code %d, %+v, %q", code, v, errs)
	}
	if code, out, errs = ran(t, append([]string{"job", "diff", id, id, "-o", "json"}, at...)...); code != 0 {
		t.Errorf("exit code %d, %q", code, errs)
	} else if p := decode[jobcmd.DiffJSON](t, out); !p.Equal || p.StepsA != steps || !p.RecipesKnown {
		t.Errorf("a job and itself: %+v", p)
	}
	code, out, errs = ran(t, append([]string{"job", "ledger", id, "--steps", "1:3", "-o", "json"}, at...)...)
	lines := strings.Split(strings.TrimSpace(out), "\n")
	if code != 0 || len(lines) != 2 {
		t.Fatalf("exit code %d, %q, %q", code, out, errs)
	}
	if r := decode[jobcmd.RowJSON](t, lines[0]); r.Step != 1 || r.Seconds < 0 || r.Seconds > time.Hour.Seconds() || len(r.Shares) == 0 {
		t.Errorf("%+v", r)
	}
	if code, _, errs = ran(t, append([]string{"job", "verify", "nothing-1"}, at...)...); code != 1 || !strings.Contains(errs, `there is no job "nothing-1"`) {
		t.Errorf("no such job: exit code %d, %q", code, errs)
	}
}

// TestPrintedVerdicts pins what people read.
func TestPrintedVerdicts(t *testing.T) {
	field := func(name string) verify.Field { return verify.Field{Name: name, A: "1", B: "2"} }
	for want, v := range map[string]interface{ print(w *bytes.Buffer) error }{
		"steps 5 to 124 verified: 120 steps, 33.5 s\n": verdict{verify.Report{From: 5, To: 125, Start: 5, Verified: 120, Took: 33500 * time.Millisecond}},
		"step 17 differs; of steps 10 to 19, 7 are verified\n\n" +
			"FIELD            LEDGER  RECOMPUTED\ngradient_digest  1       2\nloss_sum         1       2\n": verdict{verify.Report{
			From: 10, To: 20, Verified: 7, First: &verify.Difference{Step: 17, Field: field("gradient_digest"), Others: []verify.Field{field("loss_sum")}},
		}},
		"the same result for all 12 steps\n":                                diffed{verify.Comparison{StepsA: 12, StepsB: 12}},
		"the same result for all 10 steps that both have: a has 12, b 10\n": diffed{verify.Comparison{StepsA: 12, StepsB: 10}},
		"the recipes differ\n\nKEY     a    b\nepochs  \"1\"  -\n\nnone of the 10 steps that both have differs\n": diffed{verify.Comparison{
			StepsA: 12, StepsB: 10, RecipesKnown: true, Recipe: []job.KeyDifference{{Key: "epochs", A: `"1"`}},
		}},
		"the runs diverge at step 3\n\nFIELD     a  b\nloss_sum  1  2\n\none recipe gives one result: a machine computed wrongly, or a record was altered\n" +
			"`coordinator job verify a` and `coordinator job verify b` tell which\n": diffed{verify.Comparison{
			StepsA: 12, StepsB: 10, RecipesKnown: true, First: &verify.Difference{Step: 3, Field: field("loss_sum")},
		}},
	} {
		var out bytes.Buffer
		if err := v.print(&out); err != nil || out.String() != want {
			t.Errorf("%v, printed\n%s\nwant\n%s", err, out.String(), want)
		}
	}
}

type (
	verdict struct{ verify.Report }
	diffed  struct{ verify.Comparison }
)

func (v verdict) print(w *bytes.Buffer) error { return jobcmd.VerdictOf("run", v.Report).Print(w) }
func (p diffed) print(w *bytes.Buffer) error {
	return jobcmd.DiffOf([]string{"a", "b"}, p.Comparison).Print(w)
}
