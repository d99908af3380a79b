package compute

import (
	"slices"
	"sync"

	"convoy/internal/data/core"
	"convoy/internal/data/imagefile"
	"convoy/internal/data/preprocess"
	"convoy/internal/numeric/floats"
	"convoy/kernels"
	"convoy/nn"
)

// batchImagesPerThread is the batch size of a teacher's forward pass, for each thread. A larger batch takes
// more memory, and with a smaller one the threads wait for each other more often.
const batchImagesPerThread = 4

// An TeacherRunner runs a Teacher's forward pass on a thread pool. It reuses its buffers, so calls must
// not overlap.
type TeacherRunner struct {
	teacher    *Teacher
	threadPool *kernels.Pool
	// inferenceRun holds the teacher network's packed weights and activation
	// buffers. It is created on first use, so that no weights are packed if all
	// logits are cached.
	inferenceRun nn.OnePassRun
	// scratchPool holds reusable buffers (*imageScratch) for the threads that
	// decode and resize images.
	scratchPool sync.Pool

	inputBuffer, outputBuffer, embeddingBuffer []float32
}

// imageScratch holds the reusable buffers for decoding and resizing one image.
type imageScratch struct {
	photo         core.Photo
	resizeBuffers preprocess.Work
	resizedImage  preprocess.Fitted
}

// NewInferenceRunner returns a TeacherRunner that runs the teacher network, and needs exclusive
// use of pool during its calls.
func (t *Teacher) NewInferenceRunner(pool *kernels.Pool) *TeacherRunner {
	return &TeacherRunner{teacher: t, threadPool: pool, scratchPool: sync.Pool{New: func() any { return new(imageScratch) }}}
}

// ComputeLogits runs the teacher on the given training examples. It calls visit with each example's stored
// label and logits, in the order of indices. The logits are invalid once done is closed.
func (p *TeacherRunner) ComputeLogits(set *core.Set, indices []int, done <-chan struct{}, visit func(index int, label int32, logits LogitsWithOODFlag)) {
	t, size := p.teacher, p.teacher.preprocessing.Len()
	if p.inferenceRun.Run == nil {
		p.inferenceRun = t.net.NewRun(p.threadPool)
	}
	p.inferenceRun.AbandonWhen(done)
	for batch := range slices.Chunk(indices, batchImagesPerThread*p.threadPool.Threads()) {
		n, width := len(batch), 0
		labels := make([]int32, n)
		p.inputBuffer, p.outputBuffer = floats.Grown(p.inputBuffer, n*size), floats.Grown(p.outputBuffer, n*t.numOutputs)
		p.threadPool.Run(n, func(k int) { labels[k] = p.prepareInput(set, batch[k], p.inputBuffer[k*size:][:size]) })
		if summary := t.modelCard.Calibration.Summary; summary == nil {
			p.inferenceRun.Scores(p.inputBuffer, p.outputBuffer)
		} else {
			width = summary.Features
			p.embeddingBuffer = floats.Grown(p.embeddingBuffer, n*width)
			p.inferenceRun.ScoresAndFeatures(p.inputBuffer, p.outputBuffer, p.embeddingBuffer)
		}
		for k, index := range batch {
			visit(index, labels[k], t.calibratedLogits(p.outputBuffer[k*t.numOutputs:][:t.numOutputs], p.embeddingBuffer[k*width:][:width]))
		}
	}
}

// prepareInput decodes a training example, preprocesses it as the teacher's model card specifies, and writes
// the result to input. It returns the example's label.
func (p *TeacherRunner) prepareInput(set *core.Set, index int, input []float32) int32 {
	w := p.scratchPool.Get().(*imageScratch)
	defer p.scratchPool.Put(w)
	label := core.ReadImage(set, set.Train, index, &w.photo)
	image := imagefile.Image{Header: imagefile.Header{Height: w.photo.Height, Width: w.photo.Width}, Channels: set.Manifest.Channels, Pixels: w.photo.Pixels}
	p.teacher.preprocessing.Decoded(&w.resizeBuffers, &w.resizedImage, &image)
	p.teacher.preprocessing.Floats(&w.resizeBuffers, input, w.resizedImage.Pixels)
	return int32(label)
}
