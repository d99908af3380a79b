//go:build generator

package main

// These constants are byte offsets into package winograd's table of transform
// coefficients, and must match its layout. The coefficients derive from the
// interpolation points ±a and ±b. The first four belong to the input transform,
// the powers of a and b to the output transform, and the last three entries to
// the filter transform.
const (
	winogradOffsetASqTimesBSq = 4 * iota
	winogradOffsetMinusASqMinusBSq
	winogradOffsetMinusASquared
	winogradOffsetMinusBSquared
	winogradOffsetPointA
	winogradOffsetPointB
	winogradOffsetAPow2
	winogradOffsetBPow2
	winogradOffsetAPow3
	winogradOffsetBPow3
	winogradOffsetAPow4
	winogradOffsetBPow4
	winogradOffsetFilterPoint0
	winogradOffsetFilterPointA
	winogradOffsetFilterPointB = winogradOffsetFilterPointA + 20
)

// An exprNode is a node in the expression graph of a one-dimensional Winograd
// transform. The generator emits only the nodes that the requested outputs
// depend on. A node occupies a vector register from its computation until its
// last use.
type exprNode struct {
	op          exprOp
	left, right *exprNode
	// constantOffset locates the constant by which the node multiplies, in
	// bytes from the start of the table of Winograd coefficients.
	constantOffset int
	inputIndex     int

	remainingUses int
	register      vecReg
}

// An exprOp is the arithmetic operation of a node in a Winograd transform's
// expression graph.
type exprOp int

const (
	exprInput exprOp = iota
	// exprAdd marks an expression node that computes left + right.
	exprAdd
	// exprSubtract marks an expression node that computes left − right.
	exprSubtract
	// exprMultiplyByConstant marks an expression node that computes
	// left·constant.
	exprMultiplyByConstant
	// exprFMA marks an expression node that computes left·constant + right, as
	// one fused multiply-add.
	exprFMA
)

func (x *exprNode) plus(y *exprNode) *exprNode { return &exprNode{op: exprAdd, left: x, right: y} }

func (x *exprNode) minus(y *exprNode) *exprNode {
	return &exprNode{op: exprSubtract, left: x, right: y}
}

func (x *exprNode) timesConstant(constantOffset int) *exprNode {
	return &exprNode{op: exprMultiplyByConstant, left: x, constantOffset: constantOffset}
}

func (x *exprNode) timesConstantPlus(constantOffset int, y *exprNode) *exprNode {
	return &exprNode{op: exprFMA, left: x, constantOffset: constantOffset, right: y}
}

// countUseAndVisitPostOrder counts one use of the expression node x, which may
// be nil. At the first use, it recursively counts a use of each operand, and
// then calls visit. So visit sees the nodes in evaluation order.
func (x *exprNode) countUseAndVisitPostOrder(visit func(node *exprNode)) {
	if x == nil {
		return
	}
	if x.remainingUses++; x.remainingUses == 1 {
		x.left.countUseAndVisitPostOrder(visit)
		x.right.countUseAndVisitPostOrder(visit)
		visit(x)
	}
}

// A winogradTransform1D describes a one-dimensional input, filter or output
// transform of Winograd's algorithm as an expression graph. The expressions
// must match the pure Go transforms in package winograd, bit for bit.
type winogradTransform1D struct {
	numInputs, numOutputs int
	buildOutputExprs      func(d []*exprNode, out int) []*exprNode
	// independentOutputSets divides the indices of the transform's outputs into
	// two sets that share no arithmetic, so that each set can be computed
	// separately.
	independentOutputSets [][]int
}

// nodesInEvaluationOrder builds the expression graph for the given outputs of a
// Winograd transform. It returns all nodes that these outputs need, each after
// its operands, and the nodes of the outputs themselves.
func (tr winogradTransform1D) nodesInEvaluationOrder(outputIndices []int) (nodes, outputs []*exprNode) {
	d := make([]*exprNode, tr.numInputs)
	for i := range d {
		d[i] = &exprNode{inputIndex: i}
	}
	all := tr.buildOutputExprs(d, tr.numOutputs)
	for _, i := range outputIndices {
		all[i].countUseAndVisitPostOrder(func(node *exprNode) { nodes = append(nodes, node) })
		outputs = append(outputs, all[i])
	}
	return nodes, outputs
}

// allOutputIndices returns the indices of all outputs of the transform, from 0
// to numOutputs−1.
func (tr winogradTransform1D) allOutputIndices() []int {
	return []int{0, 1, 2, 3, 4, 5}[:tr.numOutputs]
}

// winogradIndependentPointSets divides the indices of the six Winograd
// interpolation points into two sets whose transforms share no arithmetic: the
// points 0, a and −a, and the points b, −b and ∞.
var winogradIndependentPointSets = [][]int{{0, 1, 2}, {3, 4, 5}}

// winogradInputTransform returns the one-dimensional Winograd input transform
// B, which maps six input pixels to values at the six interpolation points.
func winogradInputTransform() winogradTransform1D {
	return winogradTransform1D{6, 6, func(d []*exprNode, _ int) []*exprNode {
		ea, oa := d[2].timesConstantPlus(winogradOffsetMinusBSquared, d[4]), d[1].timesConstantPlus(winogradOffsetMinusBSquared, d[3]).timesConstant(winogradOffsetPointA)
		eb, ob := d[2].timesConstantPlus(winogradOffsetMinusASquared, d[4]), d[1].timesConstantPlus(winogradOffsetMinusASquared, d[3]).timesConstant(winogradOffsetPointB)
		return []*exprNode{
			d[0].timesConstantPlus(winogradOffsetASqTimesBSq, d[2].timesConstantPlus(winogradOffsetMinusASqMinusBSq, d[4])),
			ea.plus(oa), ea.minus(oa), eb.plus(ob), eb.minus(ob),
			d[1].timesConstantPlus(winogradOffsetASqTimesBSq, d[3].timesConstantPlus(winogradOffsetMinusASqMinusBSq, d[5])),
		}
	}, winogradIndependentPointSets}
}

func winogradOutputTransform(numOutputs int) winogradTransform1D {
	return winogradTransform1D{6, numOutputs, func(d []*exprNode, numOutputs int) []*exprNode {
		// For each pair of points ±a and ±b, element 0 is the sum of the two values, for
		// the even outputs. Element 1 is their difference, for the odd outputs.
		a, b := [2]*exprNode{d[1].plus(d[2]), d[1].minus(d[2])}, [2]*exprNode{d[3].plus(d[4]), d[3].minus(d[4])}
		out := []*exprNode{d[0].plus(a[0]).plus(b[0])}
		for i := 1; i < numOutputs; i++ {
			power := 8 * (i - 1)
			out = append(out, b[i%2].timesConstantPlus(winogradOffsetPointB+power, a[i%2].timesConstant(winogradOffsetPointA+power)))
		}
		out[numOutputs-1] = out[numOutputs-1].plus(d[5])
		return out
	}, [][]int{[]int{0, 2, 4}[:(numOutputs+1)/2], []int{1, 3}[:numOutputs/2]}}
}

func winogradFilterTransform(numTaps int) winogradTransform1D {
	return winogradTransform1D{numTaps, 6, func(d []*exprNode, _ int) []*exprNode {
		out := []*exprNode{d[0].timesConstant(winogradOffsetFilterPoint0)}
		for _, g := range []int{winogradOffsetFilterPointA, winogradOffsetFilterPointB} {
			sums := [2]*exprNode{d[0].timesConstant(g), d[1].timesConstant(g + 4)} // weighted sums of the even and of the odd filter taps
			for i := 2; i < len(d); i++ {
				sums[i%2] = d[i].timesConstantPlus(g+4*i, sums[i%2])
			}
			out = append(out, sums[0].plus(sums[1]), sums[0].minus(sums[1]))
		}
		return append(out, d[len(d)-1])
	}, winogradIndependentPointSets}
}

// compute1DTransformOutputs emits the given outputs of the one-dimensional
// Winograd transform, and returns their registers, which the caller must
// release. loadInput returns a register with input i. compute1DTransformOutputs
// releases or reuses that register.
func (k *winogradTransformKernel) compute1DTransformOutputs(outputIndices []int, loadInput func(i int) vecReg) (registers []vecReg) {
	nodes, results := k.nodesInEvaluationOrder(outputIndices)
	for _, node := range nodes {
		if node.op == exprInput {
			node.register = loadInput(node.inputIndex)
		} else {
			k.computeNode(node)
		}
	}
	for _, node := range results {
		registers = append(registers, node.register)
	}
	return registers
}

// numVecRegsNeeded returns how many vector registers the one-dimensional
// Winograd transform needs at its peak to compute all outputs. It finds the
// number by a trial run whose code is discarded.
func (k *winogradTransformKernel) numVecRegsNeeded() int {
	trial := &winogradTransformKernel{assembler: newAssembler(k.targetISA, k.funcName), winogradTransform1D: k.winogradTransform1D}
	trial.compute1DTransformOutputs(k.allOutputIndices(), func(int) vecReg { return trial.allocVecReg() })
	return trial.peakVecRegsInUse
}

// computeNode emits the instruction for one node of the expression graph. The
// result goes into the register of an operand that has no further use, or else
// into a new register.
func (k *winogradTransformKernel) computeNode(node *exprNode) {
	// An FMA accumulates into the register of its addend, the right
	// operand. So the left operand must keep its own register until after
	// the FMA.
	if node.op == exprFMA {
		node.register = k.reuseOrAllocRegister(node.right)
		k.copyVec(node.register, node.right.register)
		k.fma(node.register, node.left.register, k.constantReg(node.constantOffset))
		k.releaseIfLastUse(node.left)
		return
	}
	node.register = k.reuseOrAllocRegister(node.left)
	switch node.op {
	case exprMultiplyByConstant:
		k.mulVec(node.register, node.left.register, k.constantReg(node.constantOffset))
		return
	case exprAdd:
		k.addVec(node.register, node.left.register, node.right.register)
	case exprSubtract:
		k.subVec(node.register, node.left.register, node.right.register)
	}
	k.releaseIfLastUse(node.right)
}

// reuseOrAllocRegister counts one use of an operand node, and returns a
// register for the operation's result. That is the operand's own register if
// this was its last use, and otherwise a new register.
func (k *winogradTransformKernel) reuseOrAllocRegister(node *exprNode) vecReg {
	if node.remainingUses--; node.remainingUses == 0 {
		return node.register
	}
	return k.allocVecReg()
}

// releaseIfLastUse counts one use of an expression node, and frees the node's
// vector register if this was its last use.
func (k *winogradTransformKernel) releaseIfLastUse(node *exprNode) {
	if node.remainingUses--; node.remainingUses == 0 {
		k.releaseVecRegs(node.register)
	}
}
