package swarm

import (
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"convoy/api"
	"convoy/internal/test/skip"
)

const (
	gigabit   = 125e6      // bytes a second
	resNet18  = 46_796_448 // bytes of its parameters and running statistics
	oneCopy   = resNet18 * 8 * time.Nanosecond
	roundTrip = time.Millisecond
)

// A simulatedHost is a simulated worker. The zero value is healthy, and has a link of 1 Gbit/s.
type simulatedHost struct {
	up, down                  float64 // bytes a second
	unlisted, wrong           bool    // it has no port; its pieces are wrong
	outboundOnly, inboundOnly bool    // calls to it, or from it, get no answer
	computing                 bool
	arrives, stallsAt         time.Duration // a stalled one sends and receives nothing, and its stream stays open
	diesAt                    time.Duration
	busy                      bool // it often pauses for 200 ms

	pausesUntil time.Duration
	member      *member
	done        time.Duration
	sent        int
	hops        map[int]int // of each piece, from the coordinator
}

func (m *simulatedHost) silent(now time.Duration) bool {
	return m.stallsAt > 0 && now >= m.stallsAt || now < m.pausesUntil
}

func (m *simulatedHost) dead(now time.Duration) bool { return m.diesAt > 0 && now >= m.diesAt }

// healthy reports whether the machine should get the state at full speed.
func (m *simulatedHost) healthy() bool {
	return m.down == gigabit && m.stallsAt == 0 && m.diesAt == 0 && !m.computing
}

type flow struct {
	*transfer
	left         float64
	starts, last time.Duration // when its bytes begin to flow, and when some last did
}

// A network carries out a schedule's orders. Each link is divided evenly among its transfers.
type network struct {
	scheduler
	t           *testing.T
	coordinator simulatedHost
	machines    []*simulatedHost
	of          map[*member]*simulatedHost
	flows       []*flow
	size        int
	mostHops    int
	random      *rand.Rand
}

// simulate brings ResNet-18 to some machines.
func simulate(t *testing.T, machines []*simulatedHost) *network {
	n := &network{t: t, machines: machines, coordinator: simulatedHost{up: gigabit}, size: PieceSizeForDownload(resNet18), random: rand.New(rand.NewPCG(1, 2))}
	n.of = map[*member]*simulatedHost{nil: &n.coordinator}
	for at := 0; at < resNet18; at += n.size {
		n.addPiece(n.size)
	}
	for i, m := range machines {
		m.up, m.down, m.hops = cmp.Or(m.up, gigabit), cmp.Or(m.down, gigabit), map[int]int{}
		if m.computing {
			n.addSeeders([]Source{m.source(i)})
			m.member = cmp.Or(n.findMember(m.source(i).WorkerID), &member{})
			n.of[m.member] = m
		}
	}
	waits := func(m *simulatedHost) bool { return m.done == 0 && !m.computing && m.stallsAt == 0 && m.diesAt == 0 }
	for n.now = roundTrip; slices.ContainsFunc(machines, waits); n.now += roundTrip {
		if n.now > 2*time.Minute {
			t.Fatal("some workers never get the state")
		}
		n.comeAndGo()
		if n.now%tickInterval == 0 {
			n.tick()
		}
		n.move()
	}
	return n
}

func (m *simulatedHost) source(i int) Source {
	if m.unlisted {
		return Source{WorkerID: fmt.Sprint(i)}
	}
	return Source{fmt.Sprint(i), "somewhere"}
}

func (n *network) comeAndGo() {
	for i, m := range n.machines {
		switch {
		case m.member == nil && n.now >= m.arrives:
			m.member = n.addMember(m.source(i))
			n.of[m.member] = m
		case m.dead(n.now) && m.member.missingPieceCount > 0 && !m.member.hasLeft:
			n.removeMember(m.member)
		case m.busy && !m.silent(n.now) && n.random.IntN(100) == 0:
			m.pausesUntil = n.now + 200*time.Millisecond
		}
	}
}

func (n *network) move() {
	for _, t := range n.undispatchedTransfers {
		delay := roundTrip // of the report and the order
		if t.from != nil {
			delay += 4 * roundTrip // TCP, TLS, the greeting and the request
		}
		n.flows = append(n.flows, &flow{t, float64(n.size), n.now + delay, n.now})
		if len(t.to.incomingTransfers) > maxIncomingTransfers || t.from != nil && t.from.timelySendsInFlight+t.from.lateSendsInFlight > maxInboundConns {
			n.t.Error("a worker has too many transfers")
		}
	}
	n.undispatchedTransfers = nil
	out, in := map[*member]float64{}, map[*member]float64{}
	for _, f := range n.flows {
		if n.moves(f) {
			out[f.from]++
			in[f.to]++
		}
	}
	n.flows = slices.DeleteFunc(n.flows, func(f *flow) bool {
		if n.moves(f) {
			f.left -= min(n.of[f.from].up/out[f.from], n.of[f.to].down/in[f.to]) * roundTrip.Seconds()
			f.last = n.now
		}
		return f.to.hasLeft || !n.of[f.to].silent(n.now) && n.ends(f)
	})
}

func (n *network) moves(f *flow) bool {
	from, to := n.of[f.from], n.of[f.to]
	return n.now >= f.starts && !from.outboundOnly && !from.silent(n.now) && !to.silent(n.now) && (f.from == nil || !to.inboundOnly)
}

// ends reports a flow's outcome to the schedule, if it has one.
func (n *network) ends(f *flow) bool {
	from, to := n.of[f.from], n.of[f.to]
	outcome := api.PieceOutcome_PIECE_OUTCOME_ARRIVED
	switch {
	case f.from != nil && f.to.heldPieces.has(f.piece):
		outcome = api.PieceOutcome_PIECE_OUTCOME_OVERTAKEN
	case from.dead(n.now) || f.from != nil && n.now-f.last > connIdleTimeout:
		outcome = api.PieceOutcome_PIECE_OUTCOME_FAILED
	case f.left > 0:
		return false
	case from.wrong:
		outcome = api.PieceOutcome_PIECE_OUTCOME_WRONG
	default:
		from.sent++
		to.hops[f.piece] = from.hops[f.piece] + 1
		n.mostHops = max(n.mostHops, to.hops[f.piece])
	}
	if !n.handleTransferOutcome(f.to, f.id, outcome) {
		n.t.Fatalf("the report of transfer %d is refused", f.id)
	}
	if f.to.missingPieceCount == 0 && to.done == 0 {
		to.done = n.now
	}
	return true
}

// result returns how many copies the coordinator has sent, and how long the slowest healthy worker
// took, in units of one copy.
func (n *network) result() (copies, took float64) {
	for _, m := range n.machines {
		if m.healthy() {
			took = max(took, float64(m.done-m.arrives)/float64(oneCopy))
		}
	}
	return float64(n.coordinator.sent) / float64(len(n.transferCountByPiece)), took
}

// crowd returns n machines. Every so many, from the first on, are like odd.
func crowd(n, every int, odd simulatedHost) (all []*simulatedHost) {
	for i := range n {
		m := simulatedHost{}
		if i%every == 0 {
			m = odd
		}
		all = append(all, &m)
	}
	return all
}

func TestTimeGrowsWithTheLogarithm(t *testing.T) {
	for _, workers := range []int{1, 3, 8, 64, 334, 1000} {
		n := simulate(t, crowd(workers, 1, simulatedHost{}))
		copies, took := n.result()
		t.Logf("%d workers: the coordinator sends %.2f copies; %d orders, at most %d hops, %.2f s", workers, copies, n.lastTransferID, n.mostHops, took*oneCopy.Seconds())
		if copies != 1 || took > 1.5+0.2*math.Log2(float64(workers)) {
			t.Errorf("%d workers: the coordinator sends %.2f copies, and the last worker takes as long as %.2f", workers, copies, took)
		}
	}
}

func TestBadWorkersCostLittle(t *testing.T) {
	skip.Long(t)
	for name, odd := range map[string]simulatedHost{
		"slow":            {up: gigabit / 10, down: gigabit / 10},
		"very slow":       {up: gigabit / 100, down: gigabit / 100},
		"slow upload":     {up: gigabit / 100},
		"without a port":  {unlisted: true},
		"firewalled":      {outboundOnly: true},
		"wrong":           {wrong: true},
		"dying":           {diesAt: oneCopy / 2},
		"stalling":        {stallsAt: oneCopy / 2},
		"stalling early":  {stallsAt: 30 * time.Millisecond},
		"late":            {arrives: time.Second},
		"closed and busy": {computing: true, outboundOnly: true},
	} {
		for _, c := range []struct {
			workers, every int
			copies, took   float64
		}{{3, 3, 1.5, 3.5}, {8, 8, 1.5, 3.5}, {64, 8, 1.5, 3.5}, {8, 2, 2.5, 5}, {64, 2, 5, 12}} {
			if copies, took := simulate(t, crowd(c.workers, c.every, odd)).result(); copies > c.copies || took > c.took {
				t.Errorf("%s, one in %d of %d: the coordinator sends %.2f copies, and healthy workers take as long as %.2f", name, c.every, c.workers, copies, took)
			}
		}
	}
}

func TestTheCoordinatorIsTheLastResort(t *testing.T) {
	const workers = 12
	for name, all := range map[string]simulatedHost{
		"without a port": {unlisted: true}, "firewalled": {outboundOnly: true}, "wrong": {wrong: true}, "unable to call": {inboundOnly: true}, "slow upload": {up: gigabit / 100},
	} {
		if _, took := simulate(t, crowd(workers, 1, all)).result(); took > 1.3*workers {
			t.Errorf("all %s: %d workers take as long as %.2f copies", name, workers, took)
		}
	}
}

func TestBusyMachinesAreNotSlowLinks(t *testing.T) {
	for _, workers := range []int{8, 64} {
		if copies, _ := simulate(t, crowd(workers, 1, simulatedHost{busy: true})).result(); copies > 1.5 {
			t.Errorf("%d workers: the coordinator sends %.2f copies", workers, copies)
		}
	}
}

func TestComputingWorkersShareTheLoad(t *testing.T) {
	machines := append(crowd(8, 1, simulatedHost{computing: true}), &simulatedHost{})
	n := simulate(t, machines)
	if copies, took := n.result(); copies > 0 || took > 1.5 {
		t.Errorf("the coordinator sends %.2f copies, and the newcomer takes as long as %.2f", copies, took)
	}
	for i, m := range machines {
		if m.sent > len(n.transferCountByPiece)/4 {
			t.Errorf("worker %d sends %d of %d pieces", i, m.sent, len(n.transferCountByPiece))
		}
	}
}

func TestTheOnlySourceIsSlow(t *testing.T) {
	for _, slower := range []float64{10, 30, 100} {
		if _, took := simulate(t, append(crowd(2, 1, simulatedHost{unlisted: true}), &simulatedHost{computing: true, up: gigabit / slower})).result(); took > 8 {
			t.Errorf("two workers take as long as %.2f copies; from the source they would take %.0f", took, 2*slower)
		}
	}
}

func TestEveryMixEnds(t *testing.T) {
	for seed := range uint64(20) {
		r := rand.New(rand.NewPCG(seed, 0))
		odd := func() bool { return r.IntN(5) == 0 }
		when := func() time.Duration { return time.Duration(r.Int64N(int64(2 * time.Second))) }
		machines := crowd(2+r.IntN(15), 1, simulatedHost{})
		for _, m := range machines {
			*m = simulatedHost{up: gigabit / float64(1+r.IntN(10)), unlisted: odd(), wrong: odd(), outboundOnly: odd(), inboundOnly: odd(), computing: odd(), arrives: when()}
			if odd() {
				m.diesAt = m.arrives + when()
			} else if odd() {
				m.stallsAt = m.arrives + when()
			}
		}
		if _, took := simulate(t, machines).result(); took > 2*float64(len(machines))+8 {
			t.Errorf("seed %d: %d workers take as long as %.2f copies", seed, len(machines), took)
		}
	}
}
