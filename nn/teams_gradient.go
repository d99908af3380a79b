package nn

import (
	"cmp"
	"sync"
	"sync/atomic"

	"convoy/internal/numeric/floats"
	"convoy/internal/numeric/threads"
	"convoy/kernels"
)

// A nodeGradient is the gradient of a batch whose nodes are computed by teams. The bits are those of
// the undivided batch, because a node of the tree is the sum of its halves.
type nodeGradient struct {
	pass  *Pass
	batch Batch
	whole target
	nodes []node
	adds  []addition // of the tree above the nodes, in order; the last leaves the sum in whole

	lock     sync.Mutex // of the team that adds and reports what is final
	added    int        // whole has the sum from this element on
	reported int        // see Batch.Final
	low      int        // the current run adds elements [low, added)
	chunk    int        // elements of its tasks
}

// A node is some micro-batches of a batch, and their gradient.
type node struct {
	batch  Batch
	grad   target
	buffer []float32 // for its sums, unless it is the first with examples
	sums   Sums
	first  atomic.Int64 // the gradients of the parameters from this one on are final
}

type addition struct{ to, from *node }

// compute is Pass.Gradient after begin.
func (g *nodeGradient) compute(p *Pass, nodes int, b Batch, grad target) Sums {
	g.pass, g.batch, g.whole = p, b, grad
	g.added, g.reported = len(grad.sums), len(grad.sums)+len(grad.rows)
	g.divide(nodes)
	defer g.release()
	p.inTeams(nodes, nodes, p.op.start, len(p.op.links), g)
	g.add(p.pool, 0)
	for _, a := range g.adds {
		a.to.sums.add(a.from.sums)
	}
	return g.root(0, nodes, false).sums
}

// divide gives each node its examples and its gradient, and lists the additions.
func (g *nodeGradient) divide(nodes int) {
	if cap(g.nodes) < nodes {
		g.nodes = make([]node, nodes)
	}
	g.nodes, g.adds = g.nodes[:nodes], g.adds[:0]
	width := (len(g.batch.Cuts) - 1) / nodes
	for i := range g.nodes {
		n, cuts := &g.nodes[i], g.batch.Cuts[i*width:][:width+1]
		low, high, own := cuts[0], cuts[width], n.batch.Cuts[:0]
		for _, c := range cuts {
			own = append(own, c-low)
		}
		n.batch, n.grad = g.batch.Slice(low, high), g.whole.examples(low, high)
		n.batch.Cuts = own
		n.first.Store(0)
		if low < high {
			n.first.Store(int64(g.pass.net.params))
		}
		if 0 < low && low < high {
			n.buffer = floats.GrownAligned(n.buffer, len(g.whole.sums))
			n.grad.sums = n.buffer
		}
	}
	g.root(0, nodes, true)
}

// root returns the node that gets the sum of nodes [low, high), or nil if they have no examples.
func (g *nodeGradient) root(low, high int, list bool) *node {
	if high-low == 1 {
		if n := &g.nodes[low]; len(n.batch.Labels) > 0 {
			return n
		}
		return nil
	}
	left, right := g.root(low, (low+high)/2, list), g.root((low+high)/2, high, list)
	if list && left != nil && right != nil {
		g.adds = append(g.adds, addition{left, right})
	}
	return cmp.Or(left, right)
}

// release drops the caller's memory.
func (g *nodeGradient) release() {
	g.batch, g.whole = Batch{}, target{}
	for i := range g.nodes {
		n := &g.nodes[i]
		n.batch, n.grad = Batch{Cuts: n.batch.Cuts}, target{}
	}
}

func (g *nodeGradient) item(team *Pass, i int) {
	n := &g.nodes[i]
	if len(n.batch.Labels) == 0 {
		return
	}
	team.run.progress = progress{}
	if g.batch.Final != nil {
		team.run.progress = progress{g, n}
	}
	n.sums = team.gradient(n.batch, n.grad)
}

// progress is where a team reports its backward pass, if the gradient is streamed.
type progress struct {
	of   *nodeGradient
	node *node
}

// final notes that a node's gradient is final from a parameter on. The last team to get there adds
// that part, and reports it.
func (g *nodeGradient) final(n *node, first int, team *kernels.Pool) {
	n.first.Store(int64(first))
	if !g.lock.TryLock() {
		return // a later layer reports this one too
	}
	defer g.lock.Unlock()
	for i := range g.nodes {
		first = max(first, int(g.nodes[i].first.Load()))
	}
	from := g.whole.final(first)
	if from >= g.reported {
		return
	}
	g.add(team, min(from, g.added))
	g.reported = from
	whole := (*threads.Pool)(g.pass.pool)
	whole.Delegate((*threads.Pool)(team)) // Final may use the pool
	defer whole.Delegate(nil)
	g.batch.Final(from)
}

// Tasks add between leastAdded and mostAdded elements of all nodes, which stay in the cache.
const leastAdded, mostAdded = 1 << 10, 8 << 10

// add adds the nodes' gradients from an element on, as far as that has not been done.
func (g *nodeGradient) add(pool *kernels.Pool, low int) {
	p, n := (*threads.Pool)(pool), g.added-low
	p.Begin("sum of the teams' gradients", "")
	g.low, g.chunk = low, min(max(n/(2*p.Threads())&^15, leastAdded), mostAdded)
	p.Run((n+g.chunk-1)/g.chunk, g)
	g.added = low
}

// Do is a task of add.
func (g *nodeGradient) Do(th *threads.Thread, task int) {
	low := g.low + task*g.chunk
	n := min(g.chunk, g.added-low)
	part := func(of *node) kernels.Maps { return kernels.Maps{V: of.grad.sums[low:][:n], Pitch: n} }
	for _, a := range g.adds {
		kernels.AddMaps((*kernels.Pool)(th.Alone()), 1, n, part(a.from), part(a.to))
	}
}
