package protocol

import (
	"fmt"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"convoy/internal/cluster/bus"
	"convoy/internal/system/host"
	"convoy/internal/test/skip"
	"convoy/job"
	"convoy/worker"
)

// load is what a process has done. Its methods accept nil.
type load struct {
	in, out, bytesIn, bytesOut int
	plans, planBytes           int           // that it has sent
	spent                      time.Duration // CPU time in its machines
}

func sizeOf(m bus.Message) int { return proto.Size(m.Envelope) + 4*len(m.Data) }

func (l *load) received(m bus.Message) {
	if l != nil {
		l.in, l.bytesIn = l.in+1, l.bytesIn+sizeOf(m)
	}
}

func (l *load) sent(m bus.Message) {
	if l == nil {
		return
	}
	l.out, l.bytesOut = l.out+1, l.bytesOut+sizeOf(m)
	if m.GetPlan() != nil {
		l.plans, l.planBytes = l.plans+1, l.planBytes+sizeOf(m)
	}
}

// timed calls a machine's Step.
func timed[E, A any](l *load, step func(time.Duration, E) A, now time.Duration, ev E) (actions A) {
	if l == nil {
		return step(now, ev)
	}
	l.spent += host.OwnTime(func() { actions = step(now, ev) })
	return actions
}

// largeCluster is a job of some training steps without faults, which gives each worker one
// micro-batch of 100 ms in an all-reduce.
func largeCluster(workers, steps int) scenario {
	return scenario{replicas: 3, workers: workers, microBatches: workers, chunk: 1, calm: true, together: true, adders: workersAdd, jobs: func(sim *simulation) {
		r := &sim.recipe
		r.Model, r.Epochs, r.Batch, r.Data.Train = "toy", 1, workers, steps*workers
		r.Wire, r.WireUnit, r.Schedule.WarmupSteps = job.WireFloat32, 0, 0
		for _, k := range sim.workers {
			k.steady = 100 * time.Millisecond
		}
	}}
}

// runCounting runs a scenario, and returns the loads of the leader and of one worker.
func runCounting(t testing.TB, s scenario) (sim *simulation, ofLeader, ofWorker *load) {
	sim = newSimulation(1, s, silent)
	for _, p := range sim.processes()[:len(sim.replicas)+1] {
		p.load = &load{}
	}
	if failure := sim.run(); failure != "" {
		t.Fatal(failure)
	}
	return sim, sim.leader().load, sim.workers[0].load
}

func TestLargeCluster(t *testing.T) {
	skip.Long(t)
	const workers = 256
	sim, leader, _ := runCounting(t, largeCluster(workers, 2))
	if got := len(sim.rows[1].Workers); got != workers || leader.plans > 3*workers {
		t.Errorf("%d of %d workers computed, and were sent %d plans", got, workers, leader.plans)
	}
}

// TestThousandWorkers loses an owner, a relay and the leader. Some workers have closed ports.
func TestThousandWorkers(t *testing.T) {
	skip.Large(t)
	const workers, steps = 1024, 6
	s, connections, killed := largeCluster(workers, steps), 0, 0
	s.script = func(sim *simulation) {
		sim.submit.Needs.Summed = defaultAllReduceGroupSize
		for i := 100; i < workers; i += 100 {
			sim.workers[i].portless = true
		}
		victims := []func() *process{
			func() *process { return &sim.workers[0].process },
			func() *process { return &sim.workers[555].process },
			func() *process { return &sim.leader().process },
		}
		sim.inject = func(_ *process, a any) bool {
			switch a := a.(type) {
			case worker.SetDirectPeers:
				if len(a.Peers) > 0 && a.Peers[0].Address == "" { // a worker's, which begin with the replicas
					connections = max(connections, len(a.Peers))
				}
			case worker.SendDirect:
				if a.Message.GetAddend() != nil && killed < len(victims) && a.Step > killed {
					victims[killed]().crash(500 * time.Millisecond)
					killed++
				}
			}
			return false
		}
	}
	sim, _, _ := runCounting(t, s)
	t.Logf("%v: a worker had at most %d connections", sim.now, connections)
	if got := len(sim.rows[steps-1].Workers); killed < 3 || got < workers-2 || connections > 8*defaultAllReduceGroupSize || sim.traffic.toLeader > 0 {
		t.Errorf("after %d faults %d workers computed, with up to %d connections, and the leader was sent %d floats", killed, got, connections, sim.traffic.toLeader)
	}
}

// BenchmarkLargeClusters reports what the machines of the leader and of a worker do in a step.
func BenchmarkLargeClusters(b *testing.B) {
	for _, workers := range []int{8, 16, 32, 64, 128, 256, 1024} {
		b.Run(fmt.Sprint(workers), func(b *testing.B) {
			for b.Loop() {
				sim, leader, first := runCounting(b, largeCluster(workers, 20))
				steps := float64(len(sim.rows))
				b.ReportMetric(float64(leader.planBytes)/float64(leader.plans), "plan-B")
				for name, l := range map[string]*load{"leader": leader, "worker": first} {
					b.ReportMetric(l.spent.Seconds()*1000/steps, name+"-ms")
					b.ReportMetric(float64(l.in+l.out)/steps, name+"-messages")
					b.ReportMetric(float64(l.bytesIn+l.bytesOut)/1000/steps, name+"-kB")
				}
			}
		})
	}
}
