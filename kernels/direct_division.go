package kernels

// A division says how backward-weights divides the weights into blocks, one for
// each task.
type division struct {
	kernelRows partition
	channels   partition // divides a group's channels, in units of 16
	shares     partition // divides the spans of outputs
}

// maxBlock is how many floats of sums and inputs a block should have at most: most of a
// second-level cache.
const maxBlock = 288 << 10

// divideTree returns how many nodes of the tree get tasks of their own, and how many threads
// share a node. Threads with different nodes read different maps. This pays if the maps of
// each node are much larger than its gradient, and about equally large.
func divideTree(s Conv, cuts []int, threads int) (nodes, sharing int) {
	batches := len(cuts) - 1
	for nodes = 1; threads%(2*nodes) == 0 && nodes < batches; nodes *= 2 {
		for m, step := 0, batches/(2*nodes); m < batches; m += step {
			n := cuts[m+step] - cuts[m]
			if n*(s.In()+s.Out()) < 8*s.Weights() || 8*2*nodes*n < 7*cuts[batches] {
				return nodes, threads / nodes
			}
		}
	}
	return nodes, threads / nodes
}

// divide returns the division with the shortest time by a simple model
// of a task: its products, plus the copies that make its operands contiguous.
func (g *weightGradient) divide(threads int) (best division) {
	s, least := g.s, -1.0
	spans, groups := g.spans.parts, round16(s.group().C)/16
	for rows := 1; rows <= s.KH; rows++ {
		for channels := 1; channels <= groups; channels++ {
			for outputs := 1; outputs <= spans; outputs++ {
				d := division{partition{s.KH, rows}, partition{groups, channels}, partition{spans, outputs}}
				if c := g.cost(d, threads); least < 0 || c < least {
					least, best = c, d
				}
			}
		}
	}
	return best
}

// largest returns how many channels the largest block of d reads, how many outputs it has, and
// how many weights each of these.
func (g *weightGradient) largest(d division) (channels, outputs, weights int) {
	channels, outputs = min(16*d.channels.longest(), g.s.C), min(d.shares.longest()*g.spans.longest(), g.spans.n)*g.isa.cols
	taps := d.kernelRows.longest() * g.s.KW
	return channels, outputs, taps * channels
}

// cost estimates how many cycles an output pixel takes on the busiest thread.
func (g *weightGradient) cost(d division, threads int) float64 {
	s := &g.s
	channels, outputs, weights := g.largest(d)
	products := weights * outputs / 16
	copied := outputs + min(s.StrideH, s.KH)*min(s.StrideW, s.KW)*channels
	if g.pieces.examples > 1 {
		copied *= d.kernelRows.longest()
	}
	cycles := products + copied + 16
	if weights*outputs+2*g.xFloats(d) > maxBlock {
		cycles += cycles / 4
	}
	if d.kernelRows.parts > 1 { // such blocks are written without vectors
		cycles += products / 4
	}
	return float64(cycles) * float64((d.tasks()+threads-1)/threads)
}

func (d division) tasks() int { return d.kernelRows.parts * d.channels.parts * d.shares.parts }

// take sets b to the block of a task.
func (g *weightGradient) take(b *weightBlock, task int) {
	row, task := task%g.kernelRows.parts, task/g.kernelRows.parts
	channel, share := task%g.channels.parts, task/g.channels.parts
	b.row, b.rows = g.kernelRows.part(row)
	b.channel = 16 * g.channels.from(channel)
	b.channels = min(16*g.channels.from(channel+1), g.s.group().C) - b.channel
	b.bias = g.call.gb != nil && row == 0 && channel == 0
	b.run = g.s.KW * b.channels
	b.tiles = newTiling(b.run, g.isa.rows)
	b.span, b.spans = g.shares.part(share)
	b.output = g.spans.from(b.span) * g.isa.cols
	b.outputs = min(g.spans.from(b.span+b.spans)*g.isa.cols, g.s.O) - b.output
}

// panelWidth returns the width of the next panel if left outputs remain.
func panelWidth(left, cols int) int { return min(round16(left), cols) }

// padded returns the number of outputs, including those that fill the last
// panel.
func padded(outputs, cols int) int {
	last := (outputs - 1) / cols * cols
	return last + panelWidth(outputs-last, cols)
}

// xFloats returns how many floats the gathered inputs of a piece take.
func (g *weightGradient) xFloats(d division) int {
	s, q := &g.s, &g.pieces
	channels, _, _ := g.largest(d)
	if s.KH*s.KW == 1 {
		return max(q.examples, 1) * q.lines.longest() * q.parts.longest() * (round16(channels) + 16)
	}
	line := ((q.parts.longest()-1)*s.StrideW + s.KW) * channels
	rows := (q.lines.longest()-1)*s.StrideH + d.kernelRows.longest()
	return round16(line * max(rows, q.examples*s.OutH()))
}

// gyFloats returns the floats of a panel of gradients, whose memory tapSums.write uses too.
func (g *weightGradient) gyFloats() int {
	return max(piece*g.spans.longest(), min(16, g.s.C)*g.s.KH*g.s.KW) * g.isa.cols
}

func (g *weightGradient) scratch() int {
	_, outputs, weights := g.largest(g.division)
	marked, carry := g.sparseFloats()
	return g.xFloats(g.division) + g.gyFloats() + g.dataFloats() + marked + carry + stackDepth(g.call.cuts)*outputs*(weights+1)
}
