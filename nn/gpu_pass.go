package nn

import (
	"convoy/internal/numeric/floats"
	"convoy/kernels"
	"convoy/kernels/gpu"
)

// A gpuPass is the GPU's copy of a Pass: a Pass whose operators run on the GPU, and whose feature maps and
// gradients are device slices. Like the Pass of a thread team, it computes only on behalf of the original.
type gpuPass struct {
	*Pass
	stream *gpu.Stream
	// params is the parameter vector on the GPU. The context of the operators has the CPU's.
	params []float32
	// hasWeightsByNode says for each top-level node whether its parameters are uploaded and packed.
	hasWeightsByNode []bool
	// gradByDepth holds the gradient of the batch, and then a partial gradient for each depth of the
	// reduction tree at which the batch is divided.
	gradByDepth [][]float32
	// downloaded is the CPU's buffer for the result of download.
	downloaded []float32
}

// newGPUPass builds the network's operators for the GPU. Its error names a layer or setting that has no GPU
// kernels.
func newGPUPass(n *Net, stream *gpu.Stream) (*gpuPass, error) {
	g := &gpuPass{stream: stream}
	ops, err := g.buildOperators(n)
	if err != nil {
		return nil, err
	}
	g.Pass = &Pass{net: n, ops: ops, run: runContext{device: g}}
	g.hasWeightsByNode = make([]bool, len(ops.nodes))
	return g, nil
}

// computeFor calls compute with the parameters, the mode and the targets of the Pass p. It returns the GPU's
// error.
func (g *gpuPass) computeFor(p *Pass, compute func()) error {
	r := &g.run
	r.pool, r.params, r.training, r.cancelCh, r.sharedTargets = p.pool, p.run.params, p.run.training, p.run.cancelCh, p.run.sharedTargets
	g.frozenPrefix, g.ops.forwardStartNodeIndex = p.frozenPrefix, p.ops.forwardStartNodeIndex
	defer func() { r.params = nil }()
	return g.stream.Do(compute)
}

// prepareWeights uploads and packs the parameters of the nodes [firstNode, endNode), unless they are unchanged.
func (g *gpuPass) prepareWeights(firstNode, endNode int) {
	gpu.Grow(g.stream, &g.params, g.net.numParams)
	g.activeWeightPackers = g.activeWeightPackers[:0]
	for i := firstNode; i < endNode; i++ {
		if g.hasWeightsByNode[i] {
			continue
		}
		node := g.ops.nodes[i]
		gpu.Upload(g.stream, g.params[node.paramOffset:], g.run.params[node.paramOffset:][:node.numParams])
		g.activeWeightPackers, g.hasWeightsByNode[i] = g.ops.appendWeightPackers(g.activeWeightPackers, i, i+1, &g.run), true
	}
	// Pack after all uploads, because a large upload waits for the kernels before it.
	for _, p := range g.activeWeightPackers {
		p.prepareWeights(&g.run)
	}
}

// param returns a tensor of the parameters on the GPU, or nil if the layer lacks it.
func (g *gpuPass) param(w paramRange) []float32 { return w.slice(g.params) }

// gradient computes the gradient of batch b, and writes it to grad in the CPU's memory. It computes at most
// maxMicroBatches micro-batches at a time, unless that is 0.
func (g *gpuPass) gradient(b Batch, grad []float32, maxMicroBatches int) Sums {
	g.prepareWeights(g.ops.forwardStartNodeIndex, len(g.ops.nodes))
	total := g.gradAtDepth(0, len(grad))
	sums := g.gradientInParts(b, newGradBuffer(b.Form, total, g.net.numParams, len(b.Labels)), maxMicroBatches, 1)
	gpu.Download(g.stream, grad, total)
	g.net.zeroFrozenGrads(newGradBuffer(b.Form, grad, g.net.numParams, len(b.Labels)))
	return sums
}

// gradientInParts halves the batch until each part has at most maxMicroBatches micro-batches, and adds the
// parts' gradients in the order of the reduction tree.
func (g *gpuPass) gradientInParts(b Batch, grad gradBuffer, maxMicroBatches, depth int) Sums {
	microBatches, n := len(b.Cuts)-1, len(b.Labels)
	if maxMicroBatches == 0 || microBatches <= maxMicroBatches {
		return g.gradientOnOneThreadTeam(b, grad)
	}
	half := func(first int, grad gradBuffer) Sums {
		cuts := b.Cuts[first:][:microBatches/2+1]
		return g.gradientInParts(b.subtree(cuts, nil), grad.sliceExamples(cuts[0], cuts[len(cuts)-1]), maxMicroBatches, depth+1)
	}
	switch b.Cuts[microBatches/2] {
	case 0:
		return half(microBatches/2, grad)
	case n:
		return half(0, grad)
	}
	sums, right, size := half(0, grad), grad, len(grad.summedGrads)
	right.summedGrads = g.gradAtDepth(depth, size)
	sums.add(half(microBatches/2, right))
	gpu.AddMaps(g.stream, size, 1, kernels.Maps{V: right.summedGrads, Pitch: 1}, kernels.Maps{V: grad.summedGrads, Pitch: 1})
	return sums
}

func (g *gpuPass) gradAtDepth(depth, n int) []float32 {
	for len(g.gradByDepth) <= depth {
		g.gradByDepth = append(g.gradByDepth, nil)
	}
	return gpu.Grow(g.stream, &g.gradByDepth[depth], n)
}

// The following methods implement deviceMemory.

func (g *gpuPass) grow(buffer *[]float32, n int) []float32 { return gpu.Grow(g.stream, buffer, n) }

func (g *gpuPass) upload(buffer *[]float32, values []float32) []float32 {
	return gpu.Store(g.stream, buffer, values)
}

func (g *gpuPass) download(values []float32) []float32 {
	g.downloaded = floats.Grown(g.downloaded, len(values))
	gpu.Download(g.stream, g.downloaded, values)
	if !floats.Finite(g.downloaded) {
		g.stream.Abort(errNotFinite)
	}
	return g.downloaded
}

func (g *gpuPass) copyMaps(pixels, c int, x, y kernels.Maps) { gpu.CopyMaps(g.stream, pixels, c, x, y) }

func (g *gpuPass) addMaps(pixels, c int, x, sum kernels.Maps) {
	gpu.AddMaps(g.stream, pixels, c, x, sum)
}

func (g *gpuPass) nchwToMaps(n, c, pixels int, x []float32, y kernels.Maps) {
	gpu.NCHWToMaps(g.stream, n, c, pixels, x, y)
}

func (g *gpuPass) mapsToNCHW(n, c, pixels int, x kernels.Maps, y []float32) {
	gpu.MapsToNCHW(g.stream, n, c, pixels, x, y)
}
