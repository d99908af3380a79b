//go:build generator

package main

// emitSoftmaxKernels emits the forward and backward kernels of the softmax in
// scaled dot-product attention.
func emitSoftmaxKernels(w *kernelGroupWriter) {
	constants := emitExpConstantPool(w, "lowest", float32(-40))
	w.emitKernel(".softmax", "softmax", "a *softmaxColumns", func(a *assembler) { newSoftmaxKernel(a).forward(constants) })
	w.emitKernel(".softmaxGradient", "softmaxGradient", "a *softmaxColumns", func(a *assembler) { newSoftmaxKernel(a).backward() })
}

// A softmaxKernel emits the forward or backward kernel of attention's softmax,
// and holds its register assignment. The kernel makes several passes over the
// rows (keys) of 16 columns (queries) of the score matrix.
type softmaxKernel struct {
	*assembler
	attentionWeightsPtr, scoresPtr, rowStride, rowCounter intReg
	scoreScale                                            vecReg
	// columnSums has a running sum for each of the 16 columns. rowScores has
	// the attention scores of these columns in the current row.
	columnSums, rowScores []vecReg
}

func softmaxFieldOffset(name string) int { return offsetOf("softmaxColumns." + name) }

func newSoftmaxKernel(a *assembler) *softmaxKernel {
	k := &softmaxKernel{
		assembler: a, attentionWeightsPtr: a.allocIntReg(), scoresPtr: a.allocIntReg(), rowStride: a.loadArg(softmaxFieldOffset("rowStride")), rowCounter: a.allocIntReg(),
		scoreScale: a.allocVecReg(), columnSums: a.allocVecRegs(16 / a.lanes), rowScores: a.allocVecRegs(16 / a.lanes),
	}
	k.broadcast(k.scoreScale, memAt(a.argStructPtr, softmaxFieldOffset("scoreScale")))
	k.zero(k.columnSums...)
	return k
}

// loopOverRows emits one pass over all rows of the attention scores. It loads
// vector i of each row into rowScores[i], and calls body with that vector's
// addresses in the matrices of weights and scores.
func (k *softmaxKernel) loopOverRows(body func(i int, weights, scores memOperand)) {
	k.loadInt(k.attentionWeightsPtr, k.argStructPtr, softmaxFieldOffset("attentionWeights"))
	k.loadInt(k.scoresPtr, k.argStructPtr, softmaxFieldOffset("scores"))
	k.loadInt(k.rowCounter, k.argStructPtr, softmaxFieldOffset("numKeys"))
	k.countedLoop(k.rowCounter, func() {
		k.interleaveInstructions(len(k.rowScores), func(i int) {
			k.load(k.rowScores[i], memAt(k.scoresPtr, i*k.vectorBytes()))
			body(i, memAt(k.attentionWeightsPtr, i*k.vectorBytes()), memAt(k.scoresPtr, i*k.vectorBytes()))
		})
		k.addInt(k.attentionWeightsPtr, k.rowStride)
		k.addInt(k.scoresPtr, k.rowStride)
	})
}

func (k *softmaxKernel) forward(constants *constantPool) {
	n, temporaries, kept := len(k.rowScores), 3, []string{"lowest", "magic", "log2e"}
	switch {
	case k.isARM64():
		temporaries++
	case k.numVecRegs == 32:
		kept = append(kept[:1], expConstantNames...)
	}
	e, largest, tmp := k.newExpEmitter(constants, kept...), k.allocVecRegs(n), k.allocVecRegs(n*temporaries)
	k.loadInt(k.scoresPtr, k.argStructPtr, softmaxFieldOffset("scores"))
	forEachIndex(n, func(i int) { k.load(largest[i], memAt(k.scoresPtr, i*k.vectorBytes())) })
	k.loopOverRows(func(i int, _, _ memOperand) { k.clampMin(largest[i], k.rowScores[i], tmp[i]) })
	k.loopOverRows(func(i int, _, scores memOperand) {
		x, tmp := k.rowScores[i], tmp[i*temporaries:][:temporaries]
		k.subVec(x, x, largest[i])
		k.mulVec(x, x, k.scoreScale)
		k.clampMin(x, e.regByConstant["lowest"], tmp[0])
		e.expScaleAndPolynomial(x, tmp)
		k.hornerStep(x, tmp[0], tmp[0], tmp[1])
		k.addVec(k.columnSums[i], k.columnSums[i], x)
		k.store(x, scores)
	})
	forEachIndex(n, func(i int) { k.divVec(k.columnSums[i], e.constantReg(tmp[0], "one"), k.columnSums[i]) })
	k.loopOverRows(func(i int, _, scores memOperand) {
		k.mulVec(k.rowScores[i], k.rowScores[i], k.columnSums[i])
		k.store(k.rowScores[i], scores)
	})
}

func (k *softmaxKernel) backward() {
	tmp := k.allocVecRegs(len(k.rowScores))
	k.loopOverRows(func(i int, weights, _ memOperand) { k.fmaMem(k.columnSums[i], k.rowScores[i], weights, tmp[i]) })
	k.loopOverRows(func(i int, weights, scores memOperand) {
		k.subVec(k.rowScores[i], k.rowScores[i], k.columnSums[i])
		k.load(tmp[i], weights)
		k.mulVec(k.rowScores[i], k.rowScores[i], tmp[i])
		k.mulVec(k.rowScores[i], k.rowScores[i], k.scoreScale)
		k.store(k.rowScores[i], scores)
	})
}
