package kernels

// reserve makes room for n floats for each thread. Call it before run, so that
// memory does not grow depending on which thread takes which task. The memory
// grows to the largest operation seen and stays.
func (p *Pool) reserve(n int) {
	for i := range p.scratch {
		p.scratch[i] = grow(p.scratch[i], n)
	}
}

// space returns n floats that belong to a thread during a task. n is at most
// what was reserved. The floats have the values that an earlier task left.
func (p *Pool) space(thread, n int) []float32 { return p.scratch[thread][:n] }

// operations holds the jobs of the functions that have no plan of their own, so
// that starting one allocates nothing.
type operations struct {
	elements      elementsJob
	copies        copyJob
	transposition transposition
	pooling       poolingJob
	normalise     lrnJob
	dropout       dropoutJob
	losses        lossJob
	rbf           rbfJob
	affine        affineJob
	inverted      invertedJob
	depthwise     depthwiseJob
	moments       momentsJob
}

// parts returns into how many parts, at most limit, to cut each of some tasks
// so that no thread stays idle.
func (p *Pool) parts(tasks, limit int) int {
	if tasks >= 2*p.threads {
		return 1
	}
	return min(limit, (2*p.threads+tasks-1)/tasks)
}

// A local holds what a thread's tasks pass by address to micro-kernels. On a
// goroutine's stack it would escape and be allocated.
type local struct {
	tile      tile
	sparse    sparseRows
	marks     zeroMarks
	sample    [16]float32
	infinite  bool // a weight that the thread packed is not finite
	block     block
	ahead     fetchQueue
	weights   weightBlock
	transform transform
	rows      rows
	columns   columns
	pixels    pixelRows
	depthwise depthwiseTask
	lanes     laneThread
	matrices  matrices
	tree      treeTile
	gather    panelGather
	strip     stripSums
	_         [alignment]byte // no cache line belongs to two threads
}
