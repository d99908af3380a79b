//go:build generator

package main

import "math/bits"

// emitElementwiseKernels emits the kernels of package elementwise: activations
// and their gradients, arithmetic, dropout and the optimizers' updates.
func emitElementwiseKernels(w *kernelGroupWriter) {
	exp := emitExpConstantPool(w)
	emitAt := func(index, name, operands string, unroll int, setup func(k *elementwiseKernel) func(u int)) {
		w.emitKernel("["+index+"]", name+"Rows", "r *Rows", func(a *assembler) {
			k := &elementwiseKernel{assembler: a, access: a.fullVectorAccess(), operandLetters: operands, expConstantPool: exp}
			k.emit(unroll, setup)
		})
	}
	emit := func(op, operands string, unroll int, setup func(k *elementwiseKernel) func(u int)) {
		emitAt("Op"+op, op, operands, unroll, setup)
	}
	emitAt("0", "ReLU", "xy", 4, (*elementwiseKernel).setupReLU)
	emitAt("1", "ReLUBackward", "xgy", 4, (*elementwiseKernel).setupReLUBackward)
	for _, f := range expActivations {
		// The index in the dispatch table must match
		// elementwise.Activation.ForwardOp.
		index := "2 * (" + f.name + " - ReLU)"
		emitAt(index, f.name, "xy", 4, func(k *elementwiseKernel) func(u int) { return k.setupActivation(&f, 4) })
		emitAt(index+" + 1", f.name+"Backward", "xgy", 2, func(k *elementwiseKernel) func(u int) { return k.setupActivationBackward(&f) })
	}
	emit("Add", "xgy", 4, (*elementwiseKernel).setupAdd)
	emit("Multiply", "xgy", 4, (*elementwiseKernel).setupMultiply)
	emit("Copy", "xy", 4, (*elementwiseKernel).setupCopy)
	emit("Dropout", "xgy", 4, (*elementwiseKernel).setupDropout)
	emit("Divide", "xy", 2, (*elementwiseKernel).setupDivideByScalar)
	for _, u := range []sgdVariant{
		{},
		{hasWeightDecay: true},
		{hasMomentum: true},
		{hasMomentum: true, hasWeightDecay: true},
		{hasMomentum: true, isNesterov: true},
		{hasMomentum: true, isNesterov: true, hasWeightDecay: true},
	} {
		emit(u.name(), "xgy", 2, u.setup)
	}
	emit("Adam", "xgyz", 2, (*elementwiseKernel).setupAdam)
	emit("Adadelta", "xgyz", 2, (*elementwiseKernel).setupAdadelta)
	emit("Approach", "xy", 4, (*elementwiseKernel).setupLerp)
}

// An elementwiseKernel emits one elementwise kernel (see elementwise.Rows), and
// holds its register assignment. Each setup method allocates the registers of
// one operation, and returns a function that emits the operation for one vector
// of the unrolled loop.
type elementwiseKernel struct {
	*assembler
	// operandLetters lists the operands that the elementwise kernel uses, as
	// some of the letters x, g, y and z. They stand for the matrices of
	// elementwise.Rows.
	operandLetters  string
	expConstantPool *constantPool
	// xPtr, operandGPtr, yPtr and secondOptimizerStatePtr point to the first
	// vector of the current loop iteration, in the operands X, G, Y and Z of
	// elementwise.Rows.
	xPtr, operandGPtr, yPtr, secondOptimizerStatePtr intReg
	// access loads and stores the current vector of each operand. It is masked
	// for the tail of a row.
	access fullOrMaskedAccess
	// operandGIsByteMask is true if the operand g has one byte for each element
	// instead of a float, as dropout's mask does.
	operandGIsByteMask bool
	// emitUnrolledBody emits all vectors of an unrolled loop iteration
	// together. If it is nil, the vectors are emitted one after another.
	emitUnrolledBody func()
}

func (k *elementwiseKernel) emit(unrollFactor int, setup func(k *elementwiseKernel) func(vectorIndex int)) {
	body := setup(k)
	groups, rows, count := k.loadArg(offsetOf("rows.rowLength")), k.loadArg(offsetOf("rows.numRows")), k.allocIntReg()
	k.shiftRight(groups, bits.TrailingZeros(uint(k.lanes)))
	type operand struct {
		first   intReg
		current *intReg
		row     int
		bytes   int
	}
	var list []operand
	for _, o := range k.operandLetters {
		current, size := map[rune]*intReg{'x': &k.xPtr, 'g': &k.operandGPtr, 'y': &k.yPtr, 'z': &k.secondOptimizerStatePtr}[o], k.vectorBytes()
		if o == 'g' && k.operandGIsByteMask {
			size = k.lanes
		}
		*current = k.allocIntReg()
		field, row := string(o), string(o)+"RowStride"
		if o == 'z' {
			field, row = "secondOptimizerState", "xRowStride" // the operand z uses the row stride of the operand x
		}
		list = append(list, operand{k.loadArg(offsetOf("rows." + field)), current, offsetOf("rows." + row), size})
	}
	k.countedLoop(rows, func() {
		k.moveInt(count, groups)
		for _, o := range list {
			k.moveInt(*o.current, o.first)
		}
		whole := k.emitUnrolledBody
		if whole == nil {
			whole = func() { forEachIndex(unrollFactor, body) }
		}
		k.unrolledLoopWithMainBody(count, unrollFactor, whole, body, func(n int) {
			for _, o := range list {
				k.addConst(*o.current, n*o.bytes)
			}
		})
		k.loadInt(count, k.argStructPtr, offsetOf("rows.rowLength"))
		// Allocate the mask for the row's tail only after the main loop, which
		// may need that register.
		k.access = k.tailVectorAccess(count)
		k.access.ifAnyLanes(func() { body(0) })
		for _, o := range list {
			k.addArg(o.first, o.row)
		}
	})
}

// vectorAt returns the address that lies vectorIndex full vectors after the
// pointer p.
func (k *elementwiseKernel) vectorAt(p intReg, vectorIndex int) memOperand {
	return memAt(p, vectorIndex*k.vectorBytes())
}

func (k *elementwiseKernel) setupReLU() func(vectorIndex int) {
	low, v, tmp := k.allocVecReg(), k.allocVecReg(), k.allocVecReg()
	k.zero(low)
	return func(vectorIndex int) {
		k.access.load(v, k.vectorAt(k.xPtr, vectorIndex))
		k.clampMin(v, low, tmp)
		k.access.store(v, k.vectorAt(k.yPtr, vectorIndex))
	}
}

func (k *elementwiseKernel) setupReLUBackward() func(vectorIndex int) {
	zero, y, g, above := k.allocVecReg(), k.allocVecReg(), k.allocVecReg(), k.allocMaskReg()
	k.zero(zero)
	return func(vectorIndex int) {
		k.access.load(y, k.vectorAt(k.xPtr, vectorIndex))
		k.access.load(g, k.vectorAt(k.operandGPtr, vectorIndex))
		k.compare(above, "gt", y, zero)
		k.copyMaskedOrZero(g, above, g)
		k.access.store(g, k.vectorAt(k.yPtr, vectorIndex))
	}
}

// setupActivation prepares the forward loop of the activation function f. The
// unrolled loop interleaves the given number of vectors. The returned function
// emits a single vector, for the remainder of a row.
func (k *elementwiseKernel) setupActivation(f *expActivation, numVectors int) func(vectorIndex int) {
	e, x := k.newExpEmitter(k.expConstantPool, k.constantsToKeepInRegisters(f.constantNames)...), k.allocVecRegs(numVectors)
	some := func(x []vecReg) {
		for vectorIndex, v := range x {
			k.access.load(v, k.vectorAt(k.xPtr, vectorIndex))
		}
		f.applyInPlace(e, x)
		for vectorIndex, v := range x {
			k.access.store(v, k.vectorAt(k.yPtr, vectorIndex))
		}
	}
	k.emitUnrolledBody = func() { some(x) }
	return func(int) { some(x[:1]) }
}

// setupActivationBackward returns a function that emits the backward pass of
// the activation f for one vector. It multiplies the output gradient by f's
// derivative, which it computes from f's output.
func (k *elementwiseKernel) setupActivationBackward(f *expActivation) func(vectorIndex int) {
	e, y, tmp := k.newExpEmitter(k.expConstantPool, f.derivativeConstantNames...), k.allocVecReg(), k.allocVecReg()
	return func(vectorIndex int) {
		k.access.load(y, k.vectorAt(k.xPtr, vectorIndex))
		f.derivativeFromOutput(e, y, tmp)
		k.access.load(tmp, k.vectorAt(k.operandGPtr, vectorIndex))
		k.mulVec(y, tmp, y)
		k.access.store(y, k.vectorAt(k.yPtr, vectorIndex))
	}
}

func (k *elementwiseKernel) setupAdd() func(vectorIndex int) {
	v, tmp := k.allocVecReg(), k.allocVecReg()
	return func(vectorIndex int) {
		k.access.load(v, k.vectorAt(k.operandGPtr, vectorIndex))
		k.access.addMem(v, v, k.vectorAt(k.xPtr, vectorIndex), tmp)
		k.access.store(v, k.vectorAt(k.yPtr, vectorIndex))
	}
}

func (k *elementwiseKernel) setupMultiply() func(vectorIndex int) {
	v, factor := k.allocVecReg(), k.allocVecReg()
	return func(vectorIndex int) {
		k.access.load(v, k.vectorAt(k.xPtr, vectorIndex))
		k.access.load(factor, k.vectorAt(k.operandGPtr, vectorIndex))
		k.mulVec(v, v, factor)
		k.access.store(v, k.vectorAt(k.yPtr, vectorIndex))
	}
}

func (k *elementwiseKernel) setupCopy() func(vectorIndex int) {
	v := k.allocVecReg()
	return func(vectorIndex int) {
		k.access.load(v, k.vectorAt(k.xPtr, vectorIndex))
		k.access.store(v, k.vectorAt(k.yPtr, vectorIndex))
	}
}

func (k *elementwiseKernel) setupDropout() func(vectorIndex int) {
	k.operandGIsByteMask = true
	zero, scale, v, b, dropped := k.allocVecReg(), k.allocVecReg(), k.allocVecReg(), k.allocVecReg(), k.allocMaskReg()
	k.zero(zero)
	k.broadcast(scale, memAt(k.argStructPtr, offsetOf("rows.scalars")))
	return func(vectorIndex int) {
		k.access.loadBytesToLanes(b, memAt(k.operandGPtr, vectorIndex*k.lanes))
		k.access.load(v, k.vectorAt(k.xPtr, vectorIndex))
		k.compareEqualInts(dropped, b, zero)
		k.mulVec(v, v, scale)
		k.blend(v, dropped, zero, v)
		k.access.store(v, k.vectorAt(k.yPtr, vectorIndex))
	}
}

func (k *elementwiseKernel) setupDivideByScalar() func(vectorIndex int) {
	n, v := k.allocVecReg(), k.allocVecReg()
	k.broadcast(n, memAt(k.argStructPtr, offsetOf("rows.scalars")))
	return func(vectorIndex int) {
		k.access.load(v, k.vectorAt(k.xPtr, vectorIndex))
		k.divVec(v, v, n)
		k.access.store(v, k.vectorAt(k.yPtr, vectorIndex))
	}
}

// An sgdVariant selects the options of an SGD update kernel (see
// kernels.Descend). The kernel's operand x is the momentum buffer, g is the
// gradient, and y has the parameters.
type sgdVariant struct{ hasMomentum, hasWeightDecay, isNesterov bool }

func (s sgdVariant) name() string {
	name := "Update"
	switch {
	case s.isNesterov:
		name += "Nesterov"
	case s.hasMomentum:
		name += "Momentum"
	}
	if s.hasWeightDecay {
		name += "Decay"
	}
	return name
}

func (s sgdVariant) setup(k *elementwiseKernel) func(vectorIndex int) {
	if !s.hasMomentum {
		k.operandLetters = "gy"
	}
	lr, decay, momentum, scale := k.allocVecReg(), k.allocVecReg(), k.allocVecReg(), k.allocVecReg()
	for i, v := range []vecReg{lr, decay, momentum, scale} {
		k.broadcast(v, memAt(k.argStructPtr, offsetOf("rows.scalars")+4*i))
	}
	p, g, v := k.allocVecReg(), k.allocVecReg(), k.allocVecReg()
	return func(vectorIndex int) {
		k.access.load(g, k.vectorAt(k.operandGPtr, vectorIndex))
		k.mulVec(g, scale, g)
		k.access.load(p, k.vectorAt(k.yPtr, vectorIndex))
		if s.hasWeightDecay {
			k.mulVec(v, decay, p)
			k.addVec(g, g, v)
		}
		step := g
		if s.hasMomentum {
			k.access.load(v, k.vectorAt(k.xPtr, vectorIndex))
			k.mulVec(v, momentum, v)
			k.addVec(v, v, g)
			k.access.store(v, k.vectorAt(k.xPtr, vectorIndex))
			step = v
			if s.isNesterov {
				k.mulVec(v, momentum, v)
				k.addVec(v, g, v)
			}
		}
		k.mulVec(step, lr, step)
		k.subVec(p, p, step)
		k.access.store(p, k.vectorAt(k.yPtr, vectorIndex))
	}
}

// setupAdam returns a function that emits Adam's update for one vector. The
// operands x and z are the first and second moments, g is the gradient, and y
// has the parameters.
func (k *elementwiseKernel) setupAdam() func(vectorIndex int) {
	s := k.allocVecRegs(9)
	for i, v := range s {
		k.broadcast(v, memAt(k.argStructPtr, offsetOf("rows.scalars")+4*i))
	}
	rate, decay, keep, scale, new1, old2, new2, unbias, epsilon := s[0], s[1], s[2], s[3], s[4], s[5], s[6], s[7], s[8]
	p, g, m, v, tmp := k.allocVecReg(), k.allocVecReg(), k.allocVecReg(), k.allocVecReg(), k.allocVecReg()
	return func(vectorIndex int) {
		k.access.load(g, k.vectorAt(k.operandGPtr, vectorIndex))
		k.access.load(p, k.vectorAt(k.yPtr, vectorIndex))
		k.mulVec(g, scale, g)
		k.mulVec(tmp, decay, p)
		k.addVec(g, g, tmp)

		k.access.load(m, k.vectorAt(k.xPtr, vectorIndex))
		k.subVec(tmp, g, m)
		k.mulVec(tmp, new1, tmp)
		k.addVec(m, m, tmp)
		k.access.store(m, k.vectorAt(k.xPtr, vectorIndex))

		k.access.load(v, k.vectorAt(k.secondOptimizerStatePtr, vectorIndex))
		k.mulVec(v, old2, v)
		k.mulVec(tmp, new2, g)
		k.mulVec(tmp, tmp, g)
		k.addVec(v, v, tmp)
		k.access.store(v, k.vectorAt(k.secondOptimizerStatePtr, vectorIndex))

		k.sqrt(v, v)
		k.mulVec(v, unbias, v)
		k.addVec(v, v, epsilon)
		k.mulVec(m, rate, m)
		k.divVec(m, m, v)
		k.mulVec(p, keep, p)
		k.subVec(p, p, m)
		k.access.store(p, k.vectorAt(k.yPtr, vectorIndex))
	}
}

// setupAdadelta returns a function that emits Adadelta's update for one vector.
// The operands x and z are the running means of the squared gradients and of
// the squared updates. g is the gradient, and y has the parameters.
func (k *elementwiseKernel) setupAdadelta() func(vectorIndex int) {
	s := k.allocVecRegs(7)
	for i, v := range s {
		k.broadcast(v, memAt(k.argStructPtr, offsetOf("rows.scalars")+4*i))
	}
	lr, decay, minMeanSquare, scale, old, fresh, epsilon := s[0], s[1], s[2], s[3], s[4], s[5], s[6]
	p, g, squares, steps, tmp := k.allocVecReg(), k.allocVecReg(), k.allocVecReg(), k.allocVecReg(), k.allocVecReg()
	addSquare := func(mean vecReg, place memOperand) {
		k.mulVec(mean, old, mean)
		k.mulVec(tmp, fresh, g)
		k.mulVec(tmp, tmp, g)
		k.addVec(mean, mean, tmp)
		k.clampMin(mean, minMeanSquare, tmp)
		k.access.store(mean, place)
	}
	return func(vectorIndex int) {
		k.access.load(g, k.vectorAt(k.operandGPtr, vectorIndex))
		k.access.load(p, k.vectorAt(k.yPtr, vectorIndex))
		k.mulVec(g, scale, g)
		k.mulVec(tmp, decay, p)
		k.addVec(g, g, tmp)

		k.access.load(squares, k.vectorAt(k.xPtr, vectorIndex))
		k.access.load(steps, k.vectorAt(k.secondOptimizerStatePtr, vectorIndex))
		addSquare(squares, k.vectorAt(k.xPtr, vectorIndex))
		k.addVec(squares, squares, epsilon)
		k.addVec(tmp, steps, epsilon)
		k.divVec(tmp, tmp, squares)
		k.sqrt(tmp, tmp)
		k.mulVec(g, tmp, g)
		addSquare(steps, k.vectorAt(k.secondOptimizerStatePtr, vectorIndex))

		k.mulVec(g, lr, g)
		k.subVec(p, p, g)
		k.access.store(p, k.vectorAt(k.yPtr, vectorIndex))
	}
}

func (k *elementwiseKernel) setupLerp() func(vectorIndex int) {
	share, x, y := k.allocVecReg(), k.allocVecReg(), k.allocVecReg()
	k.broadcast(share, memAt(k.argStructPtr, offsetOf("rows.scalars")))
	return func(vectorIndex int) {
		k.access.load(x, k.vectorAt(k.xPtr, vectorIndex))
		k.access.load(y, k.vectorAt(k.yPtr, vectorIndex))
		k.subVec(x, x, y)
		k.mulVec(x, share, x)
		k.addVec(y, y, x)
		k.access.store(y, k.vectorAt(k.yPtr, vectorIndex))
	}
}
