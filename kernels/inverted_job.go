package kernels

// groupChannels is about how many channels a group has at most.
const groupChannels = 192

// stepFloats is about how many values of a panel a step expands. They are filtered while they are in
// the cache.
const stepFloats = 2 << 10

// spanFloats is about how many values of a row a task takes at a time, if panels have only 16 channels.
// In small maps, a single panel has too little work for the calls that it needs.
const spanFloats = 2 << 10

// An invertedJob is one call of InvertedResidual.Forward. A task computes one group of expanded
// channels for some output rows, strip by strip. In a strip it takes one span of channels after the
// other, and expands and filters it in steps of a few rows. If there is only one group, the task
// projects each strip immediately. Otherwise the tasks fill filtered, and the projection follows.
// Without a projection they fill y.
type invertedJob struct {
	*InvertedResidual
	pool     *Pool
	x, y     Maps
	project  correlation // with this call's maps
	filtered Maps        // empty if the tasks filter into strips of their own

	rows        partition // divides the output rows of all examples
	groups      partition // divides the panels into groups
	panel       int       // channels per panel
	span        int       // channels of one or more panels
	tiles       tiling    // divides an expanded row into tiles
	strip, step int       // output rows per strip and per step
	ring        rowRing   // for the expanded rows that a step reads
	pitch       int       // of a group's maps
}

func (j *invertedJob) run(n int) {
	j.divide(n)
	p, s := j.pool, &j.depthwise
	if !j.projects() && s.C == j.width {
		j.filtered = j.y
	} else if j.projects() && j.groups.parts > 1 {
		p.shared = grow(p.shared, j.rows.n*s.OutW()*oddPitch(j.width))
		j.filtered = Maps{p.shared, oddPitch(j.width)}
	}
	p.reserve(offsetFloats(j.lines()) + j.ring.floats() + j.stripFloats() + j.paddedFloats() + j.narrowFloats() + j.markedFloats())
	p.run(j.rows.parts*j.groups.parts, j)
	if j.projects() && j.groups.parts > 1 {
		call := j.project.call
		call.in = Source{Maps: j.filtered}
		j.project.run(p, n, call)
	}
}

// grouped reports whether tasks divide the channels of n examples. Tasks with different rows each
// read all weights, and expand the rows between them twice. That costs too much for small maps with
// many channels.
func (r *InvertedResidual) grouped(n, threads int) bool {
	weights := 0
	for _, c := range [...]*correlation{r.expansion, r.projection} {
		if c != nil {
			weights += len(c.panels)
		}
	}
	return weights > cacheFloats*3/2 || weights*threads > n*r.depthwise.Out()
}

// atOnce returns how many of n examples a job takes. The filtered maps of groups should stay in the
// cache.
func (r *InvertedResidual) atOnce(n, threads int) int {
	if n == 0 || !r.grouped(n, threads) {
		return n
	}
	return newPartition(n, max(threads*cacheFloats/r.depthwise.Out(), 1)).longest()
}

// divide chooses the tasks, strips and steps.
func (j *invertedJob) divide(n int) {
	s, threads := &j.depthwise, j.pool.threads
	if j.panel = 64; j.expansion != nil {
		j.panel, j.tiles = j.expansion.isa.cols, newTiling(s.W, j.expansion.isa.rows)
	}
	if j.span = j.panel; j.panel == 16 {
		j.span = 16 * max(spanFloats/(16*s.W), 1)
	}
	panels, rows := newPartition(j.width, j.panel).parts, n*s.OutH()
	j.groups, j.rows = partition{panels, 1}, partition{rows, min(rows, max(n/threads, 1)*threads)}
	if j.grouped(n, threads) {
		j.groups.parts = min(panels, newPartition(j.width, groupChannels*threads).parts*threads)
		j.rows.parts = min(rows, newPartition(threads, j.groups.parts).parts)
	}
	j.pitch = oddPitch(min(j.groups.longest()*j.panel, j.width))
	j.strip = newPartition(s.OutH(), max(mapFloats/(s.OutW()*j.pitch), 1)).longest()
	limit := min(stepFloats/(s.StrideH*s.W*j.panel), (maxLines-s.KH)/s.StrideH+1)
	j.step = newPartition(j.strip, max(limit, 1)).longest()
	j.ring = newRowRing(s.H, s.W, -s.PadW, s.W+2*s.PadW, j.reads(j.step), j.pitch)
}

// reads returns how many expanded rows some output rows read at most.
func (j *invertedJob) reads(rows int) int {
	s := &j.depthwise
	return min((rows-1)*s.StrideH+s.KH, s.H)
}

// lines is how many lines the filter of a step reads.
func (j *invertedJob) lines() int { return (j.step-1)*j.depthwise.StrideH + j.depthwise.KH }

func (j *invertedJob) stripFloats() int { return j.strip * j.depthwise.OutW() * j.pitch }

func (j *invertedJob) narrowFloats() int {
	if !j.projects() {
		return 0
	}
	return j.project.narrowFloats()
}

// markedFloats returns the scratch floats that a strip's projection needs to skip zeros, if it can.
func (j *invertedJob) markedFloats() int {
	if !j.project.sparse {
		return 0
	}
	return j.project.sparseFloats(j.strip * j.depthwise.OutW())
}

// paddedFloats is the room for a copy of the input rows that the expansion of a strip reads.
func (j *invertedJob) paddedFloats() int {
	if c := j.expansion; c != nil && !j.stages[0].pointwise() {
		return c.inRows(j.reads(j.strip)) * c.inWidth() * c.channels
	}
	return 0
}
