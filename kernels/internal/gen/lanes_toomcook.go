//go:build generator

package main

import "fmt"

const (
	// numToomCookPointPairs is the number of pairs ±p of evaluation points in
	// the Toom-Cook convolution F(5,5). The ninth point is 0.
	numToomCookPointPairs = 4
	// maxToomCookCoefficients is the most coefficients that a polynomial has in
	// the Toom-Cook convolution F(5,5). It is also the row length of the table
	// of transform factors.
	maxToomCookCoefficients = 9
)

// emitToomCookKernels emits the transforms of the Toom-Cook (one-dimensional
// Winograd) convolution: the evaluation of a polynomial at nine points, and the
// interpolation from these values. The SIMD lanes hold different examples.
func (w *kernelGroupWriter) emitToomCookKernels() {
	for _, form := range []struct {
		name string
		emit func(k *toomCookKernel)
	}{
		{"Evaluate", (*toomCookKernel).evaluate},
		{"Interpolate", (*toomCookKernel).interpolate},
	} {
		for _, n := range []int{5, 9} {
			w.emitKernel(fmt.Sprintf(".toomCook%s[lanePoints%d]", form.name, n), fmt.Sprintf("lane%s%d", form.name, n), "p *lanePoints", func(a *assembler) { newToomCookKernel(a, n).emit(form.emit) })
		}
	}
}

// A toomCookKernel emits a transform between a polynomial's coefficients and
// its values at the nine Toom-Cook points, and holds the transform's register
// assignment.
type toomCookKernel struct {
	*assembler
	numCoefficients                    int
	inputs                             []vecReg
	evenPowersSum, oddPowersSum, tmp   vecReg
	bias, lowerClamp                   vecReg
	transformMatrixPtr, srcPtr, dstPtr intReg
	srcStride, dstStride               intReg
}

func newToomCookKernel(a *assembler, numCoefficients int) *toomCookKernel {
	return &toomCookKernel{
		assembler: a, numCoefficients: numCoefficients, inputs: a.allocVecRegs(maxToomCookCoefficients), evenPowersSum: a.allocVecReg(), oddPowersSum: a.allocVecReg(), tmp: a.allocVecReg(), bias: a.allocVecReg(), lowerClamp: a.allocVecReg(),
		transformMatrixPtr: a.loadArg(offsetOf("lanePoints.transformMatrix")), srcPtr: a.allocIntReg(), dstPtr: a.allocIntReg(),
		srcStride: a.loadArg(offsetOf("lanePoints.xElementStride")), dstStride: a.loadArg(offsetOf("lanePoints.yElementStride")),
	}
}

func (k *toomCookKernel) emit(transform func(k *toomCookKernel)) {
	x, y, n := k.loadArg(offsetOf("lanePoints.x")), k.loadArg(offsetOf("lanePoints.y")), k.loadArg(offsetOf("lanePoints.numTransforms"))
	xNext, yNext := k.loadArg(offsetOf("lanePoints.xStrideBetweenTransforms")), k.loadArg(offsetOf("lanePoints.yStrideBetweenTransforms"))
	k.broadcast(k.bias, memAt(k.argStructPtr, offsetOf("lanePoints.bias")))
	k.broadcast(k.lowerClamp, memAt(k.argStructPtr, offsetOf("lanePoints.clampMin")))
	k.countedLoop(n, func() {
		k.moveInt(k.srcPtr, x)
		k.moveInt(k.dstPtr, y)
		transform(k)
		k.addInt(x, xNext)
		k.addInt(y, yNext)
	})
}

func (k *toomCookKernel) loadInputs(v []vecReg) {
	for i, r := range v {
		if i > 0 {
			k.addInt(k.srcPtr, k.srcStride)
		}
		k.load(r, memAt(k.srcPtr, 0))
	}
}

func (k *toomCookKernel) storeAndAdvance(v vecReg) {
	k.store(v, memAt(k.dstPtr, 0))
	k.addInt(k.dstPtr, k.dstStride)
}

// weightedSum sets dst to the sum of the terms, each multiplied by a constant
// from the table of factors. The first product is a plain multiplication, and
// the others are added by FMAs.
func (k *toomCookKernel) weightedSum(dst vecReg, terms []vecReg, factorOffsets []int) {
	k.broadcast(dst, memAt(k.transformMatrixPtr, factorOffsets[0]))
	k.mulVec(dst, dst, terms[0])
	for i, v := range terms[1:] {
		k.fmaBroadcast(dst, v, memAt(k.transformMatrixPtr, factorOffsets[i+1]), k.tmp)
	}
}

// isMatrixEntryNonZero reports whether the Toom-Cook transform has a non-zero
// factor for a polynomial's coefficient at a pair of points ±p. Pair 0 stands
// for the single point 0.
func (k *toomCookKernel) isMatrixEntryNonZero(pointPair, coefficient int) bool {
	if pointPair == 0 {
		return coefficient == 0 || coefficient%2 == 0 && k.numCoefficients == maxToomCookCoefficients
	}
	return coefficient > 0 || k.numCoefficients < maxToomCookCoefficients
}

func toomCookMatrixEntryOffset(pointPair, coefficient int) int {
	return 4 * (pointPair*maxToomCookCoefficients + coefficient)
}

// evaluate transforms a polynomial's coefficients into values at the nine
// Toom-Cook points. The points p and −p share the sums of the even and of the
// odd terms. The order of operations matches the pure Go version in package
// lanes.
func (k *toomCookKernel) evaluate() {
	x := k.inputs[:k.numCoefficients]
	k.loadInputs(x)
	for pair := range numToomCookPointPairs + 1 {
		var terms [2][]vecReg
		var offsets [2][]int
		for i, v := range x {
			if k.isMatrixEntryNonZero(pair, i) {
				terms[i%2], offsets[i%2] = append(terms[i%2], v), append(offsets[i%2], toomCookMatrixEntryOffset(pair, i))
			}
		}
		k.weightedSum(k.evenPowersSum, terms[0], offsets[0])
		if pair == 0 {
			k.storeAndAdvance(k.evenPowersSum)
			continue
		}
		k.weightedSum(k.oddPowersSum, terms[1], offsets[1])
		k.addVec(k.tmp, k.evenPowersSum, k.oddPowersSum)
		k.storeAndAdvance(k.tmp)
		k.subVec(k.tmp, k.evenPowersSum, k.oddPowersSum)
		k.storeAndAdvance(k.tmp)
	}
}

// interpolate transforms values at the nine Toom-Cook points into coefficients.
// With nine coefficients, it adds them to the old output. With five, it adds
// the bias and applies the lower clamp. The order of operations matches the
// pure Go version in package lanes.
func (k *toomCookKernel) interpolate() {
	k.loadInputs(k.inputs)
	for pair := 1; pair <= numToomCookPointPairs; pair++ {
		plus, minus := k.inputs[2*pair-1], k.inputs[2*pair]
		k.subVec(k.tmp, plus, minus)
		k.addVec(plus, plus, minus)
		k.copyVec(minus, k.tmp)
	}
	for i := range k.numCoefficients {
		var terms []vecReg
		var offsets []int
		for pair := range numToomCookPointPairs + 1 {
			if k.isMatrixEntryNonZero(pair, i) {
				terms, offsets = append(terms, k.inputs[max(0, 2*pair-1+i%2)]), append(offsets, toomCookMatrixEntryOffset(pair, i))
			}
		}
		k.weightedSum(k.evenPowersSum, terms, offsets)
		if k.numCoefficients == maxToomCookCoefficients {
			k.addMem(k.evenPowersSum, k.evenPowersSum, memAt(k.dstPtr, 0), k.tmp)
		} else {
			k.addVec(k.evenPowersSum, k.evenPowersSum, k.bias)
			k.clampMin(k.evenPowersSum, k.lowerClamp, k.tmp)
		}
		k.storeAndAdvance(k.evenPowersSum)
	}
}
