package worker

import (
	"fmt"
	"strings"
	"time"

	"convoy/api"
	"convoy/cluster/bus"
)

const (
	// unheardAfter is how long coordinators may take to receive a hello, also after a restart of
	// either side.
	unheardAfter = 3 * time.Second
	// twinFor is how long another worker with the same name counts as running after its last
	// hello.
	twinFor = 2 * time.Second
)

// Gate keeps a worker in its own cluster, and gives each name to one worker. It lets no
// message out or in until a coordinator has said over gRPC which cluster it is of, nor
// while another process has the worker's name. It is as pure as Machine.
type Gate struct {
	Cluster     string // the cluster's name
	Self        string // worker id
	Incarnation string // sorts by the time of the start
	Mutations   Mutations

	uid      string        // the cluster's, "" until a coordinator has said it
	stranger string        // why the coordinators are those of another cluster, or ""
	unheard  time.Duration // since when coordinators answer and receive nothing from here over NATS, 0 if they do
	answered time.Duration // when a coordinator last answered
	twinAt   time.Duration // when a process with its name that started earlier was last heard, 0 for never
	problem  string        // this worker's problem, as reported by a coordinator
}

// Located handles what a coordinator says about itself and this worker.
func (g *Gate) Located(now time.Duration, r *api.HeldResponse) {
	g.stranger, g.problem = "", r.GetProblem()
	if now-g.answered > unheardAfter { // no coordinator was asked in the meantime
		g.unheard = 0
	}
	g.answered = now
	switch {
	case r.GetCluster() == "":
		g.stranger = "the coordinators are of an earlier release: run the same release everywhere"
	case r.GetCluster() != g.Cluster:
		g.stranger = fmt.Sprintf("the coordinators%s belong to cluster %s: start it with --cluster %s", addresses(r), r.GetCluster(), r.GetCluster())
	case r.GetUid() != "" && r.GetUid() != g.uid:
		g.uid = r.GetUid()
	}
	if g.uid == "" || !r.GetNats() || r.GetHeard() {
		g.unheard = 0
	} else if g.unheard == 0 {
		g.unheard = max(now, 1)
	}
}

// Unanswered forgets the answers of coordinators that no longer respond. Others may run
// there next.
func (g *Gate) Unanswered() { g.stranger, g.problem, g.unheard = "", "", 0 }

// addresses lists the addresses of the coordinators, if they give any.
func addresses(r *api.HeldResponse) string {
	var list []string
	for _, m := range r.GetMembers() {
		if m.GetAddress() != "" {
			list = append(list, m.GetAddress())
		}
	}
	if len(list) == 0 {
		return ""
	}
	return " at " + strings.Join(list, ", ")
}

// Problem says what keeps the worker from taking part, or "".
func (g *Gate) Problem(now time.Duration) string {
	switch {
	case g.stranger != "":
		return g.stranger
	case g.twin(now):
		return fmt.Sprintf("another worker called %s runs in this cluster: start this one with another --id", g.Self)
	case g.unheard > 0 && g.answered-g.unheard > unheardAfter:
		return "the coordinators hear nothing from it over NATS: start it with the --nats that they have"
	}
	return ""
}

// NeedsClusterID reports whether no coordinator has said yet which cluster it is of.
func (g *Gate) NeedsClusterID() bool { return g.uid == "" }

func (g *Gate) twin(now time.Duration) bool { return g.twinAt > 0 && now-g.twinAt < twinFor }

func (g *Gate) open(now time.Duration) bool {
	return g.uid != "" && g.stranger == "" && !g.twin(now)
}

// Out adds the cluster's identity to a message, and reports whether it may be sent.
func (g *Gate) Out(now time.Duration, m bus.Message) bool {
	m.Cluster = g.uid
	return g.open(now)
}

// In says why a message is not for this worker, or returns nil. It accepts only hellos
// with this worker's name, which may be its own. The process that started first keeps the
// name.
func (g *Gate) In(now time.Duration, m bus.Message) error {
	if err := m.CheckCluster(g.uid); err != nil && !g.Mutations.AnyCluster {
		return err
	}
	if h := m.GetHello(); h != nil {
		if m.From != g.Self {
			return bus.WrongSender
		}
		if h.GetIncarnation() < g.Incarnation && !h.GetLeaving() {
			g.twinAt = max(now, 1)
		}
		return nil
	}
	if to := m.GetPlan().GetIncarnation(); g.twin(now) || to != "" && to != g.Incarnation {
		return bus.WrongSender
	}
	return nil
}
