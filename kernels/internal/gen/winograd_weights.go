//go:build generator

package main

import "fmt"

const (
	// winogradTileStrideBytes is the distance between transformed tiles in the
	// operands of the fused weight gradient kernel: 36 points and one row of
	// padding, with 16 floats each. It must match the layout in package
	// winograd.
	winogradTileStrideBytes = 37 * winogradBlockRowBytes
	// winogradScratchInputChannels is for how many input channels the fused
	// Winograd weight gradient kernel keeps its half-transformed sums in
	// scratch memory. Package winograd sizes that memory for this number.
	winogradScratchInputChannels = 8
)

// emitWinogradWeightGradKernels emits the kernels that fuse the GEMM and the
// output transform of a Winograd weight gradient, for 3×3 and 5×5 filters.
// Package winograd uses them for micro-batches with few tiles.
func emitWinogradWeightGradKernels(w *kernelGroupWriter) {
	for _, taps := range []int{3, 5} {
		w.emitKernel(fmt.Sprintf(".fusedWeightGradByKernelSize[%d]", taps), fmt.Sprint("shortSums", taps), "s *shortSums", func(a *assembler) {
			k := winogradWeightGradKernel{winogradTransformKernel: &winogradTransformKernel{assembler: a, winogradTransform1D: winogradOutputTransform(taps), regByConstantOffset: map[int]vecReg{}}}
			k.emit()
		})
	}
	w.setDispatchTableEntry(".fusedPrefetchesPerTile", winogradBlockChannels/w.lanes*6*winogradBlockChannels/w.winogradWeightGradChannelsPerTile())
}

// winogradWeightGradChannelsPerTile returns how many input channels the fused
// Winograd weight gradient kernel accumulates at a time. Each channel needs a
// vector register for each of six interpolation points.
func (t *targetISA) winogradWeightGradChannelsPerTile() int { return t.numVecRegs / 8 }

// A winogradWeightGradKernel emits a kernel that computes a Winograd weight
// gradient for 16 input and 16 output channels, and holds its register
// assignment. The kernel sums the products of transformed inputs and output
// gradients over the tiles, and transforms the sums into filter taps.
type winogradWeightGradKernel struct {
	*winogradTransformKernel
	transformedInputPtr, transformedOutputGradPtr, partialSumStackPtr intReg
	prefetchPtrs                                                      [2]intReg
}

func (k *winogradWeightGradKernel) loadArgField(name string) intReg {
	return k.loadArg(offsetOf("shortSums." + name))
}

func (k *winogradWeightGradKernel) emit() {
	k.constantsPtr, k.scratchPtr, k.tmp = k.loadArgField("constants"), k.loadArgField("scratch"), k.allocVecReg()
	k.transformedInputPtr, k.transformedOutputGradPtr, k.partialSumStackPtr = k.loadArgField("transformedInput"), k.loadArgField("transformedOutputGrad"), k.loadArgField("partialSumStack")
	k.prefetchPtrs = [2]intReg{k.loadArgField("inputPrefetchAddress"), k.loadArgField("outputGradPrefetchAddress")}
	for i := 0; k.keepsIntermediatesInRegisters() && i < 4; i++ {
		offset := []int{winogradOffsetPointA, winogradOffsetPointB}[i%2] + i/2*8
		k.regByConstantOffset[offset] = k.allocVecReg()
		k.broadcast(k.regByConstantOffset[offset], memAt(k.constantsPtr, offset))
	}
	k.loopAndRewindPtrs(winogradBlockChannels/winogradScratchInputChannels, []pointerIncrement{{k.transformedInputPtr, 4 * winogradScratchInputChannels}}, func() {
		k.loopAndRewindPtrs(winogradBlockChannels/k.lanes, []pointerIncrement{{k.transformedOutputGradPtr, k.vectorBytes()}, {k.partialSumStackPtr, k.vectorBytes()}}, func() {
			k.loopAndRewindPtrs(6, []pointerIncrement{{k.transformedInputPtr, winogradBlockRowBytes}, {k.transformedOutputGradPtr, winogradBlockRowBytes}, {k.scratchPtr, k.vectorBytes()}}, func() {
				height := k.winogradWeightGradChannelsPerTile()
				k.loopAndRewindPtrs(winogradScratchInputChannels/height, []pointerIncrement{{k.transformedInputPtr, 4 * height}, {k.scratchPtr, height * k.numOutputs * 6 * k.vectorBytes()}}, k.accumulateAndTransformColumn)
			})
			k.transformRowsAndAddPartialSums()
		})
		k.addConst(k.partialSumStackPtr, winogradScratchInputChannels*k.numOutputs*k.numOutputs*winogradBlockRowBytes)
	})
}

// A pointerIncrement says by how many bytes a pointer register advances in each
// iteration of a generated loop.
type pointerIncrement struct {
	reg   intReg
	bytes int
}

// loopAndRewindPtrs emits a loop that runs body n times, and applies the
// pointer increments after each iteration. After the loop, it resets these
// pointers to their initial values.
func (a *assembler) loopAndRewindPtrs(n int, increments []pointerIncrement, body func()) {
	count := a.allocIntReg()
	defer a.releaseIntRegs(count)
	a.emitPerArch("MOVQ $%d, %s", "MOVD $%d, %s", n, count)
	a.countedLoop(count, func() {
		body()
		for _, s := range increments {
			a.addConst(s.reg, s.bytes)
		}
	})
	for _, s := range increments {
		a.addConst(s.reg, -n*s.bytes)
	}
}

// accumulateAndTransformColumn handles one column of the 6×6 Winograd points,
// for a few input channels. It sums the products of inputs and output gradients
// over all tiles, and applies the output transform to the column. The results
// go to scratch memory, as [input channel][filter row][column].
func (k *winogradWeightGradKernel) accumulateAndTransformColumn() {
	height := k.winogradWeightGradChannelsPerTile()
	sums, outputGrad, tmp, tiles := k.allocVecRegs(6*height), k.allocVecReg(), k.allocVecReg(), k.loadArgField("numTiles")
	k.zero(sums...)
	k.countedLoop(tiles, func() {
		for i, step := range []string{"shortSums.inputPrefetchStride", "shortSums.outputGradPrefetchStride"} {
			k.prefetchL2(memAt(k.prefetchPtrs[i], 0))
			k.addArg(k.prefetchPtrs[i], offsetOf(step))
		}
		for i := range 6 {
			k.load(outputGrad, memAt(k.transformedOutputGradPtr, 6*i*winogradBlockRowBytes))
			forEachIndex(height, func(r int) {
				k.fmaBroadcast(sums[6*r+i], outputGrad, memAt(k.transformedInputPtr, 6*i*winogradBlockRowBytes+4*r), tmp)
			})
		}
		k.addConst(k.transformedInputPtr, winogradTileStrideBytes)
		k.addConst(k.transformedOutputGradPtr, winogradTileStrideBytes)
	})
	k.loadInt(tiles, k.argStructPtr, offsetOf("shortSums.bytesPerOperand"))
	k.subInt(k.transformedInputPtr, tiles)
	k.subInt(k.transformedOutputGradPtr, tiles)
	k.releaseIntRegs(tiles)
	k.releaseVecRegs(outputGrad, tmp)
	for r := range height {
		results := k.compute1DTransformOutputs(k.allOutputIndices(), func(i int) vecReg { return sums[6*r+i] })
		forEachIndex(k.numOutputs, func(i int) { k.store(results[i], memAt(k.scratchPtr, (r*k.numOutputs+i)*6*k.vectorBytes())) })
		k.releaseVecRegs(results...)
	}
}

// transformRowsAndAddPartialSums completes the Winograd weight gradient: it
// transforms each row in scratch memory into filter taps. It then pops and adds
// the requested number of partial sums from the summation tree's stack, and
// pushes the result.
func (k *winogradWeightGradKernel) transformRowsAndAddPartialSums() {
	k.loopAndRewindPtrs(winogradScratchInputChannels*k.numOutputs, []pointerIncrement{{k.scratchPtr, 6 * k.vectorBytes()}, {k.partialSumStackPtr, k.numOutputs * winogradBlockRowBytes}}, func() {
		taps := k.compute1DTransformOutputs(k.allOutputIndices(), func(j int) vecReg {
			v := k.allocVecReg()
			k.load(v, memAt(k.scratchPtr, j*k.vectorBytes()))
			return v
		})
		top, additions := k.allocIntReg(), k.loadArgField("numPartialSumsToAdd")
		k.moveInt(top, k.partialSumStackPtr)
		k.unrolledLoop(additions, 1, func(int) {
			k.addConst(top, -winogradBlockChannels*k.numOutputs*k.numOutputs*winogradBlockRowBytes)
			forEachIndex(k.numOutputs, func(j int) { k.addMem(taps[j], taps[j], memAt(top, j*winogradBlockRowBytes), k.tmp) })
		}, func(int) {})
		forEachIndex(k.numOutputs, func(j int) { k.store(taps[j], memAt(top, j*winogradBlockRowBytes)) })
		k.releaseIntRegs(top, additions)
		k.releaseVecRegs(taps...)
	})
}
