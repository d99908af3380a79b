//go:build long

package distributed

import (
	"context"
	"errors"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"convoy/cmd/internal/cli/launcher"
	"convoy/internal/formats/rundir"
	"convoy/internal/lists"
	"convoy/internal/runs"
	"convoy/internal/system/failure"
	"convoy/keys"
)

func environment(text string) func(string) string {
	return func(name string) string {
		for pair := range strings.FieldsSeq(text) {
			if value, is := strings.CutPrefix(pair, name+"="); is {
				return value
			}
		}
		return ""
	}
}

const slurm = "SLURM_JOB_ID=7 SLURM_STEP_ID=0 SLURM_STEP_NUM_TASKS=6 SLURM_STEP_NUM_NODES=3 SLURM_PROCID=5 SLURM_NODEID=2 "

func TestReadTask(t *testing.T) {
	for variables, want := range map[string][4]int{
		"":    {0, 1, 0, 1},
		slurm: {5, 6, 2, 3},
		slurm + "CONVOY_TASK=1 CONVOY_TASKS=2 CONVOY_ALLOCATION=a":  {1, 2, 1, 2},
		slurm + "PMI_RANK=5 PMI_SIZE=6":                             {5, 6, 2, 3},
		"JOB_COMPLETION_INDEX=3 CONVOY_TASKS=4 CONVOY_ALLOCATION=a": {3, 4, 3, 4},
	} {
		task, err := launcher.ReadTask(environment(variables))
		if got := [4]int{task.Number, task.Tasks, task.Node, task.Nodes}; err != nil || got != want {
			t.Errorf("%s: %v, want %v: %v", variables, got, want, err)
		}
	}
	for variables, want := range map[string]string{
		"SLURM_JOB_ID=7 SLURM_PROCID=0":                    "put srun before",
		"OMPI_COMM_WORLD_SIZE=2":                           "OMPI_COMM_WORLD_RANK is not set",
		"PMI_SIZE=2 PMI_RANK=2":                            `PMI_RANK is "2"`,
		"JOB_COMPLETION_INDEX=0":                           "CONVOY_TASKS is not set",
		"CONVOY_TASK=0 CONVOY_TASKS=2":                     "CONVOY_ALLOCATION is not set",
		"CONVOY_TASKS=2 CONVOY_ALLOCATION=a":               "CONVOY_TASK is not set",
		"CONVOY_TASK=2 CONVOY_TASKS=2 CONVOY_ALLOCATION=a": `CONVOY_TASK is "2": want a number from 0 to 1`,
		"CONVOY_TASK=0 CONVOY_TASKS=x CONVOY_ALLOCATION=a": `CONVOY_TASKS is "x"`,
	} {
		if _, err := launcher.ReadTask(environment(variables)); !errors.Is(err, failure.ErrUsage) || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", variables, err, want)
		}
	}
}

func TestAllocationsOfSlurm(t *testing.T) {
	first, _ := launcher.ReadTask(environment(slurm))
	for variable, same := range map[string]bool{
		"SLURM_SRUN_COMM_PORT=1": true, "SLURM_PROCID=0": true, "SLURM_NODEID=0": true,
		"SLURM_RESTART_COUNT=1": false, "SLURM_STEP_ID=1": false, "SLURM_JOB_ID=8": false, "SLURM_CLUSTER_NAME=b": false,
	} {
		if other, err := launcher.ReadTask(environment(variable + " " + slurm)); err != nil || (other.Allocation == first.Allocation) != same {
			t.Errorf("with %s: %q beside %q: %v", variable, other.Allocation, first.Allocation, err)
		}
	}
}

func TestTasksOfMPI(t *testing.T) {
	for variables, nodes := range map[string]int{
		"OMPI_COMM_WORLD_RANK=1 OMPI_COMM_WORLD_SIZE=4":                                      0,
		slurm + "OMPI_COMM_WORLD_RANK=1 OMPI_COMM_WORLD_SIZE=4 OMPI_COMM_WORLD_LOCAL_SIZE=4": 1,
		"PMI_RANK=1 PMI_SIZE=4":                           0,
		slurm + "PMI_RANK=1 PMI_SIZE=4 MPI_LOCALNRANKS=2": 0,
	} {
		if task, err := launcher.ReadTask(environment(variables)); err != nil || task.Launcher != launcher.Mpirun || task.Number != 1 || task.Tasks != 4 || task.Nodes != nodes {
			t.Errorf("%s: %#v: %v", variables, task, err)
		}
	}
}

// A task that starts before task 0 finds the claim of the command before.
func TestAnEarlierFailureIsNotTaken(t *testing.T) {
	for repeats, late := range map[bool]time.Duration{false: signalSpread / 2, true: time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			task := launcher.Task{Allocation: "this", Number: 1, Tasks: 500, Together: true, NameRepeats: repeats}
			p := &process{Options: Options{Task: task}, claims: claims(t.TempDir())}
			if err := p.claims.write(claim{Number: 1, Owner: launcher.Task{Allocation: "this"}, End: &launcher.Outcome{Message: "earlier"}}); err != nil {
				t.Fatal(err)
			}
			ctx, cancel := context.WithTimeout(t.Context(), late)
			defer cancel()
			if m, err := p.meet(ctx); !errors.Is(err, failure.ErrInterrupted) {
				t.Errorf("with a name that repeats (%v) it has not waited: %+v, %v", repeats, m, err)
			}
		})
	}
}

func TestOneTaskGetsEachClaim(t *testing.T) {
	c := claims(t.TempDir())
	for number := 1; number <= 20; number++ {
		var winners atomic.Int32
		var tasks sync.WaitGroup
		for range 8 {
			tasks.Go(func() {
				if won, err := c.take(number); err != nil {
					t.Error(err)
				} else if won {
					winners.Add(1)
				}
			})
		}
		if tasks.Wait(); winners.Load() != 1 {
			t.Fatalf("%d tasks have claim %d", winners.Load(), number)
		}
	}
	if won, err := c.take(3); won || err != nil {
		t.Errorf("a slow task has got a claim that was removed: %v", err)
	}
}

// Without locks and without a connection, only the claim's beats say whether its owner lives.
func TestMeetingWithoutLocks(t *testing.T) {
	other := claim{Number: 1, Owner: launcher.Task{Allocation: "other"}, Beat: 1}
	meet := func(t *testing.T, number int, beats bool) (*meeting, time.Duration, error) {
		p := &process{Options: Options{Task: launcher.Task{Allocation: "this", Number: number, Tasks: 500, Together: true}}, claims: claims(t.TempDir())}
		if err := p.claims.write(other); err != nil {
			t.Fatal(err)
		}
		var owner sync.WaitGroup
		defer owner.Wait()
		if beats {
			owner.Go(func() {
				for c := other; c.Beat < 5; time.Sleep(beatEvery) {
					if c.Beat++; p.claims.write(c) != nil {
						t.Error("no beat")
					}
				}
			})
		}
		begun := time.Now()
		m, err := p.meet(t.Context())
		return m, time.Since(begun), err
	}
	synctest.Test(t, func(t *testing.T) {
		if _, _, err := meet(t, 0, true); !errors.Is(err, failure.ErrUsage) {
			t.Errorf("beside a living owner: %v", err)
		}
		if m, waited, err := meet(t, 0, false); err != nil || !m.owns || waited < silentAfter {
			t.Errorf("after a dead owner: %+v after %v: %v", m, waited, err)
		}
		if _, _, err := meet(t, 1, false); err == nil || !strings.Contains(err.Error(), "a folder that all nodes share") {
			t.Errorf("without task 0: %v", err)
		}
	})
}

func TestAPodWaitsForTaskZero(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var said []string
		p := &process{Options: Options{Task: launcher.Task{Allocation: "this", Number: 1, Tasks: 500}, Say: func(line string) { said = append(said, line) }}, claims: claims(t.TempDir())}
		ctx, cancel := context.WithTimeout(t.Context(), 3*firstClaimLimit)
		defer cancel()
		if _, err := p.meet(ctx); !errors.Is(err, failure.ErrInterrupted) || len(said) != 1 {
			t.Errorf("said %q: %v", said, err)
		}
	})
}

func TestADamagedClaimIsReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := &process{Options: Options{Task: launcher.Task{Allocation: "this", Tasks: 500}}, claims: claims(t.TempDir())}
		if err := os.WriteFile(p.claims.path(4), []byte(`{"Owner":`), 0o600); err != nil {
			t.Fatal(err)
		}
		if m, err := p.meet(t.Context()); err != nil || !m.owns || m.Number != 4 {
			t.Errorf("%+v: %v", m, err)
		}
	})
}

// Another run's process may listen at one of the owner's addresses, as seen from another node.
func TestTheKeyChoosesTheAddress(t *testing.T) {
	var addresses []string
	var ring *keys.Ring
	var serving sync.WaitGroup
	t.Cleanup(serving.Wait)
	for range 2 {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err == nil {
			_, ring, err = runs.ProvideKeys(t.TempDir())
		}
		if err != nil {
			t.Fatal(err)
		}
		g, own := newGuests(t.Context(), launcher.Task{Tasks: 1}, cluster{}, nil), ring
		serving.Go(func() { g.serve(t.Context(), l, own) })
		addresses = append(addresses, l.Addr().String())
	}
	l, refused := dial(t.Context(), ring, addresses)
	if l == nil || refused || l.RemoteAddr().String() != addresses[1] {
		t.Fatalf("link %v, refused %v", l, refused)
	}
	l.close()
}

func TestFastNetworksComeFirst(t *testing.T) {
	got := rank([]ownHost{
		{net.ParseIP("172.17.0.1"), 10000, true},
		{net.ParseIP("10.0.0.1"), 1000, false},
		{net.ParseIP("fd00::1"), 100000, false},
		{net.ParseIP("10.1.0.1"), 100000, false},
	})
	if want := []string{"10.1.0.1", "fd00::1", "10.0.0.1", "172.17.0.1"}; !slices.Equal(got, want) {
		t.Errorf("%v, want %v", got, want)
	}
}

func TestReplicasAreOnThreeNodes(t *testing.T) {
	for _, c := range []struct{ nodes, have, want []int }{
		{nodes: []int{0, 1, 1, 2, 2}, want: []int{1, 3}},
		{nodes: []int{0, 1, 1}},
		{nodes: []int{1, 2, 3}, have: []int{2}, want: []int{2, 0}},
	} {
		var all []*visit
		for i, node := range c.nodes {
			all = append(all, &visit{report: report{Task: launcher.Task{Number: i, Node: node}}})
		}
		for _, i := range c.have {
			all[i].replica = "its"
		}
		if got := lists.Map(choose(0, all), func(v *visit) int { return v.Task.Number }); !slices.Equal(got, c.want) {
			t.Errorf("%+v: %v", c, got)
		}
	}
}

func TestLateTaskChecksTheFinishedRun(t *testing.T) {
	task := launcher.Task{Allocation: "a", Number: 1, Tasks: 2}
	for _, verdict := range []error{nil, errors.New("another run")} {
		dir := t.TempDir()
		finished := claim{Number: 1, Owner: launcher.Task{Allocation: "a", Tasks: 2}, End: &launcher.Outcome{}}
		if err := errors.Join(prepareFolder(dir), claims(rundir.TasksMark(dir)).write(finished)); err != nil {
			t.Fatal(err)
		}
		err := Run(t.Context(), Options{Task: task, Dir: dir, CheckRun: func(context.Context) error { return verdict }})
		if !errors.Is(err, verdict) {
			t.Errorf("the task ends with %v, want %v", err, verdict)
		}
	}
}
