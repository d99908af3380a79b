//go:build unix

package commands

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"convoy/internal/formats/rundir"
	"convoy/internal/test/skip"
)

// batch is a run's folder and the command that Slurm's tasks repeat for it.
type batch struct {
	t         *testing.T
	dir, tmp  string
	job       []string // without --out
	brake     string   // see brakeVariable
	submitted int
	launcher  func(job, number, nodes int) string // returns a task's variables
}

// task is one process of an allocation.
type task struct {
	*running
	process *os.Process
}

// newBatch returns a job of 480 steps, which takes two minutes until release is called.
func newBatch(t *testing.T) *batch {
	t.Parallel()
	b := &batch{t: t, dir: filepath.Join(t.TempDir(), "run"), tmp: t.TempDir(), brake: filepath.Join(t.TempDir(), "brake"), launcher: slurmVariables}
	b.job = append(tiny(t), "--epochs", "80", "--lr", "0.01", "--set", "checkpoint.every=100")
	if err := os.WriteFile(b.brake, nil, 0o644); err != nil {
		t.Fatal(err)
	}
	return b
}

func (b *batch) release() {
	if err := os.Remove(b.brake); err != nil {
		b.t.Fatal(err)
	}
}

// srun starts a new allocation, with a task on each node.
func (b *batch) srun(nodes int, more ...string) (tasks []*task) {
	b.submitted++
	for n := range nodes {
		tasks = append(tasks, b.task(b.submitted, n, nodes, more...))
	}
	return tasks
}

// slurmVariables gives each task another port of srun, as in a large or a heterogeneous job.
func slurmVariables(job, number, nodes int) string {
	return fmt.Sprintf("SLURM_JOB_ID=%d SLURM_STEP_ID=0 SLURM_PROCID=%d SLURM_NODEID=%[2]d SLURM_SRUN_COMM_PORT=4000%[2]d SLURM_STEP_NUM_TASKS=%d SLURM_STEP_NUM_NODES=%[3]d", job, number, nodes)
}

func (b *batch) task(job, number, nodes int, more ...string) *task {
	c := exec.Command("coordinator", slices.Concat(b.job, []string{"--distributed", "--listen", "127.0.0.1:0", "--out", b.dir}, more)...)
	c.Env = append(os.Environ(), "TMPDIR="+b.tmp, brakeVariable+"="+b.brake, "CONVOY_USER_CACHE="+filepath.Dir(b.brake))
	c.Env = append(c.Env, strings.Fields(b.launcher(job, number, nodes))...)
	return startTask(b.t, c)
}

func startTask(t *testing.T, c *exec.Cmd) *task {
	started := make(chan error)
	r := start(t, func(ctx context.Context, r *running) error {
		c.Stdout, c.Stderr = r, r
		err := c.Start()
		if started <- err; err != nil {
			return err
		}
		defer context.AfterFunc(ctx, func() { _ = c.Process.Kill() })()
		return c.Wait()
	})
	if err := <-started; err != nil {
		t.Fatal(err)
	}
	return &task{r, c.Process}
}

func signalAll(t *testing.T, signal syscall.Signal, tasks ...*task) {
	t.Helper()
	for _, k := range tasks {
		if err := k.process.Signal(signal); err != nil {
			t.Fatalf("%v\n%s", err, k.text())
		}
	}
}

func (k *task) text() string {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.output.String()
}

var referral = regexp.MustCompile(`(?s)^coordinator: task \d+ on \S+ stops: task \d+ says why\b`)

// exitWith waits for the tasks, and returns what they have printed. Only one may have printed more than a
// referral, and none may have failed in silence.
func exitWith(t *testing.T, code int, tasks ...*task) (output string) {
	t.Helper()
	for _, k := range tasks {
		k.wait()
		got := 0
		if exit, is := errors.AsType[*exec.ExitError](k.err); is {
			got = exit.ExitCode()
		}
		text := k.text()
		if got > 0 && text == "" {
			t.Fatalf("exit code %d without a word", got)
		} else if got > 0 && referral.MatchString(text) {
			text = ""
		}
		if got != code || output != "" && text != "" {
			t.Fatalf("exit code %d, want %d and the output of one task:\n%s\n---\n%s", got, code, output, k.text())
		}
		output += text
	}
	return output
}

func mustFind(t *testing.T, pattern, output string) string {
	t.Helper()
	found := regexp.MustCompile(pattern).FindStringSubmatch(output)
	if found == nil {
		t.Fatalf("no %q in:\n%.5000s", pattern, output)
	}
	return found[len(found)-1]
}

// hasDigestOfTrain compares a result with that of plain `train`, and checks the run's record.
func (b *batch) hasDigestOfTrain(output string) {
	b.t.Helper()
	want, _ := trained(b.t, slices.Concat(b.job, []string{"--out", filepath.Join(b.t.TempDir(), "plain")})...)
	mustFind(b.t, `"digest": "`+want.Digest+`"`, output)
	verify := runBeside(b.t, "coordinator job verify "+b.dir)
	if verify.wait(); verify.err != nil {
		b.t.Fatal(verify.err)
	}
}

const threeReplicas = `the parameter server has 3 replicas`

func TestDistributedRun(t *testing.T) {
	skip.Long(t, skip.Race)
	b := newBatch(t)
	b.job = append(b.job, "--epochs", "30")
	tasks := b.srun(3, "--set", "workers.min=3")
	tasks[0].prints(threeReplicas)
	stores, _ := filepath.Glob(filepath.Join(b.tmp, "convoy-replica-*", rundir.Data, "manifests", "*"))
	if copies, _ := filepath.Glob(filepath.Join(b.tmp, "convoy-replica-*", rundir.Data, "shards", "*")); len(stores) != 2 || len(copies) > 0 {
		t.Errorf("the other replicas have the manifests %q and the shards %q", stores, copies)
	}
	b.release()
	output := exitWith(t, 0, tasks...)
	mustFind(t, `(?s)"workers_used": {\s+"r1-task1-.*"r1-task2-.*"r1-w1"`, output)
	b.hasDigestOfTrain(output)
	if left, _ := os.ReadDir(b.tmp); len(left) > 0 {
		t.Errorf("the tasks have left %s on their node", left[0].Name())
	}

	for _, same := range [][]string{{"--set", "workers.min=3"}, {"--set", "workers.min=3", "--seed", "1"}} {
		mustFind(t, `has already finished`, exitWith(t, 0, b.srun(2, same...)...))
	}
	mustFind(t, `has a run with other settings \(seed is 1, not 2\)`, exitWith(t, 2, b.srun(3, "--set", "workers.min=3", "--seed", "2")...))
	mustFind(t, `workers.min is 3, not 1`, exitWith(t, 2, b.srun(1)...)) // a flag that is left out counts too
}

// No replica stores an imported set, and the run can be moved.
func TestDistributedImportedSet(t *testing.T) {
	skip.Long(t, skip.Race)
	b, set := newBatch(t), filepath.Join(t.TempDir(), "set")
	imported := runBeside(t, "coordinator data import "+b.job[slices.Index(b.job, "--data-dir")+1]+" --out "+set)
	if imported.wait(); imported.err != nil {
		t.Fatal(imported.err)
	}
	b.job = []string{"train", "--data", set, "--set", "model=" + tinyNetwork, "--batch", "16", "--epochs", "60", "--threads", "1", "-o", "json"}
	tasks := b.srun(3)
	tasks[0].prints(threeReplicas)
	signalAll(t, syscall.SIGTERM, tasks...)
	exitWith(t, 130, tasks...)
	if shards, _ := os.ReadDir(filepath.Join(b.dir, rundir.Data, "shards")); len(shards) > 0 {
		t.Errorf("the run's folder has %d shards", len(shards))
	}
	if err := os.Rename(b.dir, b.dir+"-moved"); err != nil {
		t.Fatal(err)
	}
	b.dir += "-moved"
	b.release()
	b.hasDigestOfTrain(exitWith(t, 0, b.srun(2)...))
}

func TestDistributedRefusalThenRun(t *testing.T) {
	newBatch(t).refusesThenTrains(map[string][]string{`at least 3 workers`: {"--set", "workers.min=3"}})
}

func TestDistributedRefusals(t *testing.T) {
	skip.Long(t)
	b := newBatch(t)
	b.refusesThenTrains(map[string][]string{
		`the folder has files, but no run`: {"--out", filepath.Dir(b.brake)},
		`give the port 0`:                  {"--listen", "127.0.0.1:7070"},
		`leave out --share`:                {"--share"},
		`--epochs needs --out`:             {"--out", "", "--resume", b.dir},
		`--distributed needs --out`:        {"--out", ""},
		`did you mean --epochs`:            {"--epocs", "1"},
		`want at least 1 worker`:           {"--workers", "0"},
		`missing`:                          {"--data-dir", filepath.Join(b.tmp, "missing")},
	})
}

// MPICH's tasks cannot tell their start from the one before.
func TestDistributedWithMPI(t *testing.T) {
	skip.Long(t)
	b := newBatch(t)
	b.job = append(b.job, "--epochs", "30")
	b.launcher = func(_, number, nodes int) string { return fmt.Sprintf("PMI_RANK=%d PMI_SIZE=%d", number, nodes) }
	mustFind(t, `missing`, exitWith(t, 2, b.srun(2, "--data-dir", filepath.Join(b.tmp, "missing"))...))
	early := b.task(0, 1, 2)
	first := b.task(0, 0, 2)
	first.prints(`all 2 tasks have joined`)
	first.prints(`step \d+/\d+  loss`)
	mustFind(t, `is being trained by task 0`, exitWith(t, 2, b.task(0, 0, 2)))
	signalAll(t, syscall.SIGUSR1, first, early)
	mustFind(t, `which is saved`, exitWith(t, 130, first, early))
	b.release()
	b.hasDigestOfTrain(exitWith(t, 0, b.srun(2)...))
}

// A task with other flags, as in a heterogeneous job, has an error that task 0 does not share.
func TestDistributedTaskFailsAlone(t *testing.T) {
	skip.Long(t)
	b := newBatch(t)
	b.job = append(b.job, "--epochs", "30")
	first := b.task(1, 0, 3)
	mustFind(t, `task 1 on \S+: --listen`, exitWith(t, 2, b.task(1, 1, 3, "--listen", "127.0.0.1:7070")))
	b.tmp = filepath.Join(b.tmp, "missing")
	mustFind(t, `task 2 on \S+: temporary folder`, exitWith(t, 1, b.task(1, 2, 3)))
	b.release()
	b.hasDigestOfTrain(exitWith(t, 0, first))
}

func TestDistributedTaskAsksForAnotherRun(t *testing.T) {
	skip.Long(t)
	b := newBatch(t)
	b.job = append(b.job, "--epochs", "30")
	copied, other := filepath.Join(t.TempDir(), "copy"), filepath.Join(t.TempDir(), "other")
	must(t, errors.Join(os.CopyFS(copied, os.DirFS(b.job[slices.Index(b.job, "--data-dir")+1])), writeIDX(other, 96, 7)))
	first := b.task(1, 0, 2)
	mustFind(t, `task 1 on \S+: the tasks have different settings: .*\(seed is 1, not 2\)`, exitWith(t, 2, b.task(1, 1, 2, "--seed", "2")))
	mustFind(t, `other images`, exitWith(t, 2, b.task(1, 1, 2, "--data-dir", other)))
	b.release()
	b.hasDigestOfTrain(exitWith(t, 0, first, b.task(1, 1, 2, "--data-dir", copied)))
	mustFind(t, `seed is 1, not 3`, exitWith(t, 2, b.task(1, 1, 2, "--seed", "3"))) // it starts after the end
}

// recordedExit returns what batch scripts read.
func (b *batch) recordedExit() string {
	code, _ := os.ReadFile(filepath.Join(b.dir, rundir.Tasks, "exit-code")) // there is none while the run trains
	return strings.TrimSpace(string(code))
}

// The signal before the time limit comes when the run has no owner.
func TestDistributedSignalAfterKill(t *testing.T) {
	skip.Long(t)
	b := newBatch(t)
	b.job = append(b.job, "--epochs", "30", "--set", "workers.min=2")
	tasks := b.srun(2)
	tasks[0].prints(`step \d+/\d+  loss`)
	if left, _ := os.ReadDir(b.tmp); len(left) > 0 || b.recordedExit() != "" {
		t.Errorf("a kill would leave %v and the exit code %q", left, b.recordedExit())
	}
	signalAll(t, syscall.SIGKILL, tasks[0])
	tasks[0].wait()
	signalAll(t, syscall.SIGUSR1, tasks[1])
	if exitWith(t, 130, tasks[1]); b.recordedExit() != "130" {
		t.Errorf("the recorded exit code is %q after the signal", b.recordedExit())
	}
	b.release()
	if exitWith(t, 0, b.srun(2)...); b.recordedExit() != "0" {
		t.Errorf("the recorded exit code is %q at the end", b.recordedExit())
	}
}

// refusesThenTrains takes the flags that cause each message.
func (b *batch) refusesThenTrains(refusals map[string][]string) {
	t := b.t
	for pattern, flags := range refusals {
		mustFind(t, pattern, exitWith(t, 2, b.srun(2, flags...)...))
	}
	b.release() // the folder of a run that has not begun takes other settings
	mustFind(t, `"digest"`, exitWith(t, 0, b.srun(2, "--epochs", "1")...))
}

func TestDistributedSweep(t *testing.T) {
	skip.Long(t, skip.Race)
	b := newBatch(t)
	file := filepath.Join(t.TempDir(), "sweep.yaml")
	if err := os.WriteFile(file, []byte("model: "+tinyNetwork+"\nsweep: {method: grid, parameters: {optimizer.momentum: [0, 0.5, 0.9]}}\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	b.job = append(b.job, "--epochs", "40", "--sweep", file, "--workers", "1")
	tasks := b.srun(3)
	tasks[0].prints(threeReplicas)
	signalAll(t, syscall.SIGTERM, tasks...)
	mustFind(t, `the trials are saved`, exitWith(t, 130, tasks...))
	mustFind(t, `in trial 1, seed is 1, not 2`, exitWith(t, 2, b.srun(2, "--seed", "2")...))
	tasks = b.srun(3)
	tasks[0].prints(threeReplicas)
	b.release()
	output := exitWith(t, 0, tasks...)

	plain := command(t, append(b.job, "--out", filepath.Join(t.TempDir(), "plain"))...)
	digests := regexp.MustCompile(`"digest": "\w+"`)
	if got, want := digests.FindAllString(output, -1), digests.FindAllString(plain, -1); len(want) < 3 || !slices.Equal(got, want) {
		t.Fatalf("digests %q, want %q", got, want)
	}
}

// Each signal saves the step, and the next allocation begins there, whatever its size.
func TestDistributedRequeue(t *testing.T) {
	skip.Long(t, skip.Race)
	b, saved := newBatch(t), 0
	for i, signal := range []syscall.Signal{syscall.SIGUSR1, syscall.SIGTERM, syscall.SIGUSR2} {
		tasks := b.srun(3 - i)
		first, _ := strconv.Atoi(mustFind(t, `\d+`, tasks[0].prints(`step \d+/\d+  loss`)))
		if first < saved {
			t.Fatalf("step %d after step %d was saved", first, saved)
		}
		if len(tasks) == 3 {
			tasks[0].prints(threeReplicas)
			mustFind(t, `is being trained by task 0 on .* \(Slurm job 1\.0`, exitWith(t, 2, b.srun(2)...))
		}
		signalAll(t, signal, tasks...)
		saved, _ = strconv.Atoi(mustFind(t, `interrupted at step (\d+) of \d+, which is saved`, exitWith(t, 130, tasks...)))
		job, err := rundir.OnlyJob(b.dir)
		if err != nil || !rundir.Exists(rundir.CheckpointAt(job, saved)) {
			t.Fatalf("no checkpoint of step %d: %v", saved, err)
		}
	}
	shards, _ := filepath.Glob(filepath.Join(b.dir, rundir.Data, "shards", "*"))
	if len(shards) == 0 || os.Remove(shards[0]) != nil {
		t.Fatalf("no shard to lose: %q", shards)
	}
	b.release()
	b.hasDigestOfTrain(exitWith(t, 0, b.srun(3)...))
}

// The other replicas keep the state while the folder gets a new owner, twice.
func TestDistributedOwnerKilled(t *testing.T) {
	skip.Long(t, skip.Race)
	b := newBatch(t)
	tasks := b.srun(3)
	tasks[0].prints(threeReplicas)
	signalAll(t, syscall.SIGKILL, tasks[0])
	owner, other := newOwner(t, tasks[1], tasks[2])
	replacement := b.task(1, 0, 3) // as Kubernetes starts one
	owner.prints(threeReplicas)
	signalAll(t, syscall.SIGKILL, owner)
	last, other := newOwner(t, other, replacement)
	last.prints(`step \d+/\d+  loss`)
	b.release()
	output := exitWith(t, 0, last, other)
	if all := owner.text() + output; strings.Contains(all, "newest checkpoint") {
		t.Errorf("steps were lost:\n%s", all)
	}
	if left, _ := os.ReadDir(b.tmp); len(left) > 0 {
		t.Errorf("the killed tasks' %s is still on their node", left[0].Name())
	}
	b.hasDigestOfTrain(output)
}

// newOwner waits until one of two tasks takes over.
func newOwner(t *testing.T, a, b *task) (owner, other *task) {
	t.Helper()
	select {
	case <-a.written:
	case <-b.written:
		a, b = b, a
	case <-a.ended:
	case <-b.ended:
	}
	a.prints(`takes over`)
	return a, b
}

func TestDistributedGuestsLost(t *testing.T) {
	skip.Long(t, skip.Race)
	b := newBatch(t)
	tasks := b.srun(4)
	tasks[0].prints(threeReplicas)
	signalAll(t, syscall.SIGTERM, tasks[1])
	exitWith(t, 130, tasks[1])
	tasks[0].prints(`(?s)task 1 on \S+ has left.*` + threeReplicas + `|(?s)` + threeReplicas + `.*` + threeReplicas)
	signalAll(t, syscall.SIGKILL, tasks[2], tasks[3])
	tasks[0].prints(`(?s)lost the majority.*step \d+/\d+  loss`)
	tasks = append(tasks[:1], b.task(1, 1, 4), b.task(1, 2, 4))
	tasks[0].prints(`(?s)lost the majority.*` + threeReplicas)

	// The allocation ends without a warning, and a laptop finishes the run.
	signalAll(t, syscall.SIGKILL, tasks...)
	exitWith(t, -1, tasks...)
	resume := runBeside(t, "coordinator train -o json --resume "+b.dir)
	b.hasDigestOfTrain(resume.prints(`"digest": "\w+"`))
	resume.wait()
}
