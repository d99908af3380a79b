//go:build generator

package main

import (
	"fmt"
	"strings"
)

// A targetISA describes a SIMD instruction set for which the generator emits
// kernels.
type targetISA struct {
	// name is the instruction set's name in lower case, such as avx512.
	name string
	// funcNameSuffix ends the names of the generated functions, such as AVX512.
	funcNameSuffix string
	goarch         string
	// lanes is the number of float32 values in a vector register.
	lanes      int
	numVecRegs int
}

var targetISAs = []targetISA{
	{"avx512", "AVX512", "amd64", 16, 32},
	{"avx2", "AVX2", "amd64", 8, 16},
	{"neon", "NEON", "arm64", 4, 32},
}

// intRegsByArch lists the general-purpose registers that kernels may use on
// each architecture. On amd64, Go keeps the current goroutine in R14, but
// restores R14 after calling an assembly function.
var intRegsByArch = map[string][]string{
	"amd64": {"AX", "BX", "CX", "DX", "SI", "DI", "R8", "R9", "R10", "R11", "R12", "R13", "R15", "R14"},
	"arm64": {
		"R0", "R1", "R2", "R3", "R4", "R5", "R6", "R7", "R8", "R9", "R10", "R11", "R12", "R13", "R14", "R15",
		"R19", "R20", "R21", "R22", "R23", "R24", "R25", "R26",
	},
}

// An assembler emits the Go assembly of one kernel for one instruction set, and
// tracks which registers are free. Its alloc methods allocate registers, and
// its release methods return them. The assembler panics if it runs out of
// registers, because that is a programming error in the kernel.
//
// Each kernel has its own assembler, and the generator runs on one goroutine.
type assembler struct {
	*targetISA
	funcName string
	code     *strings.Builder
	// argStructPtr is the register that points to the kernel's argument struct.
	argStructPtr    intReg
	numLabels       int
	stackFrameBytes int

	freeIntRegs  []intReg
	freeVecRegs  []vecReg
	freeMaskRegs []maskReg
	// peakVecRegsInUse is the highest number of vector registers that were
	// allocated at the same time.
	peakVecRegsInUse int
}

// An intReg is the name of a general-purpose register, which holds an address,
// a count or a stride in bytes.
type intReg string

// A vecReg is the number of a SIMD vector register.
type vecReg int

func newAssembler(t *targetISA, funcName string) *assembler {
	a := &assembler{targetISA: t, funcName: funcName, code: new(strings.Builder)}
	for _, p := range intRegsByArch[t.goarch] {
		a.freeIntRegs = append(a.freeIntRegs, intReg(p))
	}
	for v := range t.numVecRegs {
		a.freeVecRegs = append(a.freeVecRegs, vecReg(v))
	}
	if t.name == "avx512" {
		for k := 1; k < 8; k++ {
			a.freeMaskRegs = append(a.freeMaskRegs, maskReg(k))
		}
	}
	return a
}

// emitLine appends one formatted assembly instruction to the kernel.
func (a *assembler) emitLine(format string, args ...any) {
	fmt.Fprintf(a.code, "\t"+format+"\n", args...)
}

// emitPerArch emits amd64Format or arm64Format, whichever matches the target
// architecture, formatted with args. Semicolons in a format separate several
// instructions.
func (a *assembler) emitPerArch(amd64Format, arm64Format string, args ...any) {
	format := amd64Format
	if a.isARM64() {
		format = arm64Format
	}
	a.emitLine("%s", strings.ReplaceAll(fmt.Sprintf(format, args...), "; ", "\n\t"))
}

// captureCode runs body, and returns the assembly that body emits instead of
// appending it to the kernel.
func (a *assembler) captureCode(body func()) string {
	before := a.code
	a.code = new(strings.Builder)
	defer func() { a.code = before }()
	body()
	return a.code.String()
}

func (a *assembler) isARM64() bool { return a.goarch == "arm64" }

// allocIntReg allocates a general-purpose register. It panics if none is free.
func (a *assembler) allocIntReg() intReg {
	if len(a.freeIntRegs) == 0 {
		panic(a.funcName + ": out of integer registers")
	}
	p := a.freeIntRegs[0]
	a.freeIntRegs = a.freeIntRegs[1:]
	return p
}

// releaseIntRegs returns general-purpose registers to the assembler's free
// list.
func (a *assembler) releaseIntRegs(regs ...intReg) { a.freeIntRegs = append(regs, a.freeIntRegs...) }

// allocVecReg allocates a vector register. It panics if none is free.
func (a *assembler) allocVecReg() vecReg {
	if len(a.freeVecRegs) == 0 {
		panic(a.funcName + ": out of vector registers")
	}
	v := a.freeVecRegs[0]
	a.freeVecRegs = a.freeVecRegs[1:]
	a.peakVecRegsInUse = max(a.peakVecRegsInUse, a.numVecRegs-len(a.freeVecRegs))
	return v
}

// allocVecRegs allocates n vector registers.
func (a *assembler) allocVecRegs(n int) []vecReg {
	v := make([]vecReg, n)
	for i := range v {
		v[i] = a.allocVecReg()
	}
	return v
}

// releaseVecRegs returns vector registers to the assembler's free list.
func (a *assembler) releaseVecRegs(regs ...vecReg) { a.freeVecRegs = append(regs, a.freeVecRegs...) }

func (a *assembler) loadIntOperand(dst intReg, srcOperand string) {
	a.emitPerArch("MOVQ %s, %s", "MOVD %s, %s", srcOperand, dst)
}

// loadInt loads the 64-bit integer or pointer at the address base + offset into
// the register dst.
func (a *assembler) loadInt(dst, base intReg, offset int) {
	a.loadIntOperand(dst, fmt.Sprintf("%d(%s)", offset, base))
}

// storeArg stores the register src in the field at argOffset of the kernel's
// argument struct.
func (a *assembler) storeArg(argOffset int, src intReg) {
	a.emitPerArch("MOVQ %s, %v", "MOVD %s, %v", src, memAt(a.argStructPtr, argOffset))
}

// ifRegBelowArgField emits body behind a branch. The code runs only if
// value is less than the unsigned field at argOffset of the kernel's
// argument struct.
func (a *assembler) ifRegBelowArgField(value intReg, argOffset int, body func()) {
	skip := a.newLabel()
	if a.isARM64() {
		q := a.loadArg(argOffset)
		a.emitLine("CMP %s, %s", q, value)
		a.emitLine("BHS %s", skip)
		a.releaseIntRegs(q)
	} else {
		a.emitLine("CMPQ %s, %v", value, memAt(a.argStructPtr, argOffset))
		a.emitLine("JCC %s", skip)
	}
	body()
	a.placeLabel(skip)
}

// jumpIfArgFieldBelow jumps to label if the unsigned field at argOffset of the
// kernel's argument struct is less than limit.
func (a *assembler) jumpIfArgFieldBelow(argOffset, limit int, label string) {
	if a.isARM64() {
		p := a.loadArg(argOffset)
		a.emitLine("CMP $%d, %s", limit, p)
		a.emitLine("BLO %s", label)
		a.releaseIntRegs(p)
		return
	}
	a.emitLine("CMPQ %v, $%d", memAt(a.argStructPtr, argOffset), limit)
	a.emitLine("JCS %s", label)
}

// ifBothBitsClear emits body behind a branch. The code runs only if the bits
// numbered bit1 and bit2 of the register flags are both 0. Both numbers must be
// below 31.
func (a *assembler) ifBothBitsClear(flags intReg, bit1, bit2 int, body func()) {
	skip := a.newLabel()
	if a.isARM64() {
		a.emitLine("TBNZ $%d, %s, %s", bit1, flags, skip)
		a.emitLine("TBNZ $%d, %s, %s", bit2, flags, skip)
	} else {
		a.emitLine("TESTL $%d, %s", 1<<bit1|1<<bit2, flags)
		a.emitLine("JNE %s", skip)
	}
	body()
	a.placeLabel(skip)
}

// loadArg allocates a general-purpose register, and loads into it the 64-bit
// field at argOffset of the kernel's argument struct.
func (a *assembler) loadArg(argOffset int) intReg {
	p := a.allocIntReg()
	a.loadInt(p, a.argStructPtr, argOffset)
	return p
}

// moveInt copies one general-purpose register to another.
func (a *assembler) moveInt(to, from intReg) { a.emitPerArch("MOVQ %s, %s", "MOVD %s, %s", from, to) }

// addConst adds the constant n to the general-purpose register dst. It emits
// nothing if n is 0.
func (a *assembler) addConst(dst intReg, n int) {
	switch {
	case n == 0:
	case a.isARM64() && n < 0:
		a.emitLine("SUB $%d, %s, %s", -n, dst, dst)
	case a.isARM64():
		a.emitLine("ADD $%d, %s, %s", n, dst, dst)
	default:
		a.emitLine("ADDQ $%d, %s", n, dst)
	}
}

// addInt computes dst += src on general-purpose registers.
func (a *assembler) addInt(dst, src intReg) {
	a.emitPerArch("ADDQ %s, %s", "ADD %s, %s, %[2]s", src, dst)
}

// subInt computes dst −= src on general-purpose registers.
func (a *assembler) subInt(dst, src intReg) {
	a.emitPerArch("SUBQ %s, %s", "SUB %s, %s, %[2]s", src, dst)
}

// shiftLeft multiplies the general-purpose register reg by 2ⁿ.
func (a *assembler) shiftLeft(reg intReg, n int) {
	a.emitPerArch("SHLQ $%d, %s", "LSL $%d, %s, %[2]s", n, reg)
}

// newLabel returns a jump label that is unique within the kernel. Call
// placeLabel to put the label at a position in the code.
func (a *assembler) newLabel() string {
	a.numLabels++
	return fmt.Sprintf("l%d", a.numLabels)
}

func (a *assembler) placeLabel(label string) { fmt.Fprintf(a.code, "%s:\n", label) }

func (a *assembler) jump(label string) { a.emitLine("JMP %s", label) }

// jumpIfZero jumps to label if the general-purpose register reg is 0.
func (a *assembler) jumpIfZero(reg intReg, label string) {
	a.emitPerArch("TESTQ %s, %[1]s; JEQ %s", "CBZ %s, %s", reg, label)
}

// loadArgJumpIfZero loads the field at argOffset of the kernel's argument
// struct into dst, and jumps to label if the field is 0 or nil.
func (a *assembler) loadArgJumpIfZero(dst intReg, argOffset int, label string) {
	a.loadInt(dst, a.argStructPtr, argOffset)
	a.jumpIfZero(dst, label)
}

// decrementAndJump subtracts n from the register counter, and jumps to label if
// the result is ≥ 0. With onlyIfPositive, it jumps only if the result is > 0.
func (a *assembler) decrementAndJump(counter intReg, n int, label string, onlyIfPositive bool) {
	condition := "GE"
	if onlyIfPositive {
		condition = "GT"
	}
	a.emitPerArch("SUBQ $%d, %s; J%s %s", "SUBS $%d, %s, %[2]s; B%s %s", n, counter, condition, label)
}

// countedLoop emits a loop around body. count is a register with the number of
// iterations, which must be at least 1. The loop counts it down to 0.
func (a *assembler) countedLoop(count intReg, body func()) {
	again := a.newLabel()
	a.placeLabel(again)
	body()
	a.decrementAndJump(count, 1, again, true)
}

// interleaveInstructions emits body(0) … body(numBodies−1), taking one
// instruction from each body in turn. This hides latencies, because a core's
// out-of-order window is limited. Each body must use its own registers, and
// must not contain labels.
func (a *assembler) interleaveInstructions(numBodies int, body func(i int)) {
	parts := make([][]string, numBodies)
	for i := range parts {
		parts[i] = strings.SplitAfter(a.captureCode(func() { body(i) }), "\n")
	}
	for line := range parts[0] {
		for _, p := range parts {
			a.code.WriteString(p[line])
		}
	}
}

// unrolledLoop emits a loop that is unrolled unrollFactor times, and a
// remainder loop. count is a register with the number of iterations; it may
// start at 0, and ends at 0. While at least unrollFactor iterations remain, the
// main loop runs body(0) … body(unrollFactor−1) and advance(unrollFactor). The
// remainder loop runs body(0) and advance(1) for each remaining iteration.
func (a *assembler) unrolledLoop(count intReg, unrollFactor int, body func(unrollIndex int), advance func(unrollFactor int)) {
	a.unrolledLoopWithMainBody(count, unrollFactor, func() { forEachIndex(unrollFactor, body) }, body, advance)
}

func forEachIndex(n int, body func(i int)) {
	for i := range n {
		body(i)
	}
}

// unrolledLoopWithMainBody emits a main loop that is unrolled unrollFactor
// times, and a remainder loop. Unlike in unrolledLoop, the caller's mainBody
// emits all unrollFactor iterations of the main loop together.
func (a *assembler) unrolledLoopWithMainBody(count intReg, unrollFactor int, mainBody func(), remainderBody func(unrollIndex int), advance func(unrollFactor int)) {
	a.unrolledMainLoop(count, unrollFactor, mainBody, advance)
	a.remainderLoop(count, func() {}, remainderBody, advance)
}

// unrolledMainLoop emits the main part of an unrolled loop. count is a register
// with the number of iterations. While count is at least unrollFactor, the loop
// runs body and advance(unrollFactor), and subtracts unrollFactor. The
// remainder stays in count. If unrollFactor is 1, no code is emitted.
func (a *assembler) unrolledMainLoop(count intReg, unrollFactor int, body func(), advance func(unrollFactor int)) {
	if unrollFactor > 1 {
		many, few := a.newLabel(), a.newLabel()
		a.emitPerArch("SUBQ $%d, %s; JLT %s; PCALIGN $32", "SUBS $%d, %s, %[2]s; BLT %s", unrollFactor, count, few)
		a.placeLabel(many)
		body()
		advance(unrollFactor)
		a.decrementAndJump(count, unrollFactor, many, false)
		a.placeLabel(few)
		a.addConst(count, unrollFactor)
	}
}

// remainderLoop emits the loop for the iterations that remain after an unrolled
// main loop. count is a register with their number. Each iteration runs body(0)
// and advance(1). If count is not 0, prologue runs once before the loop.
func (a *assembler) remainderLoop(count intReg, prologue func(), body func(unrollIndex int), advance func(n int)) {
	done, again := a.newLabel(), a.newLabel()
	a.jumpIfZero(count, done)
	prologue()
	a.placeLabel(again)
	body(0)
	advance(1)
	a.decrementAndJump(count, 1, again, true)
	a.placeLabel(done)
}

// emitReturn emits the kernel's return instruction, after a VZEROUPPER on
// amd64.
func (a *assembler) emitReturn() {
	if !a.isARM64() {
		a.emitLine("VZEROUPPER")
	}
	a.emitLine("RET")
}
