package nn

import (
	"sync"

	"convoy/kernels"
)

// A deviceInference computes an Inference's requests on the network's Device. It uses the operators of an
// evaluation, whose results are bit-identical. All Runs share it, so the device holds the weights only once.
type deviceInference struct {
	// mu guards pass, which never computes on the CPU.
	mu   sync.Mutex
	pass *Pass
}

func newDeviceInference(n *Net, params []float32) *deviceInference {
	p := n.NewPass(nil)
	p.run.params = params
	return &deviceInference{pass: p}
}

// compute computes the request q of the Run r. It returns the number of the first images that are done, which
// is less than numImages if the device leaves the others to the CPU.
func (d *deviceInference) compute(r *Run, q inferenceRequest, numImages int) int {
	d.mu.Lock()
	defer d.mu.Unlock()
	p := d.pass
	if p.accelerator == nil {
		return 0
	}
	p.pool, p.run.cancelCh = r.pool, r.cancelCh
	return p.accelerator.forEachSubBatch(p, numImages, 0, p.ops.endOfInference(q.wantsEmbeddings), func(devicePass *Pass, low, high int) {
		r.engineByThreadTeam[0].inferImageBatch(devicePass, &q, low, high)
	})
}

// endOfInference returns the index of the node before which inference stops.
func (c *opChain) endOfInference(wantsEmbeddings bool) int {
	if wantsEmbeddings {
		return c.lastNodeWithWeights()
	}
	return len(c.nodes)
}

// forwardOnDevice is like forwardEarlyAndLateLayers, but runs the layers in a device's Pass.
func (e *inferenceEngine) forwardOnDevice(p *Pass, view augmentedView, images []float32, n int, wantsEmbeddings bool) (kernels.Maps, bool) {
	end := p.ops.endOfInference(wantsEmbeddings)
	y := p.forwardNodes(p.applyTestTimeAugmentation(view, images, n), n, end)
	e.run.numExamples = n
	return kernels.Maps{V: y, Pitch: p.ops.inputShapeAt(end).C}, !p.run.isCancelled()
}
