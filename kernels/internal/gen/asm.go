//go:build generator

package main

import (
	"fmt"
	"strings"
)

// A target is an instruction set that kernels are emitted for.
type target struct {
	name    string // as in a table's name: avx512
	suffix  string // of the functions' names
	arch    string
	lanes   int // floats in a vector
	vectors int // vector registers
}

var targets = []target{
	{"avx512", "AVX512", "amd64", 16, 32},
	{"avx2", "AVX2", "amd64", 8, 16},
	{"neon", "NEON", "arm64", 4, 32},
}

// pointers are the integer registers that kernels may use. Go keeps its
// goroutine in R14 of amd64, but restores it after a call of assembly.
var pointers = map[string][]string{
	"amd64": {"AX", "BX", "CX", "DX", "SI", "DI", "R8", "R9", "R10", "R11", "R12", "R13", "R15", "R14"},
	"arm64": {
		"R0", "R1", "R2", "R3", "R4", "R5", "R6", "R7", "R8", "R9", "R10", "R11", "R12", "R13", "R14", "R15",
		"R19", "R20", "R21", "R22", "R23", "R24", "R25", "R26",
	},
}

// An asm emits the instructions of one kernel. pointer and vector allocate
// registers, and free and release give them back. It panics if there are none
// left, because a kernel is written by a programmer.
type asm struct {
	*target
	name   string
	text   *strings.Builder
	args   ptr // the argument struct
	labels int
	frame  int // bytes of stack

	freePointers []ptr
	freeVectors  []vec
	freeMasks    []mask
	mostVectors  int // that were allocated at a time
}

// A ptr is an integer register that holds an address, a count or a stride in
// bytes.
type ptr string

// A vec is a vector register, by number.
type vec int

func newAsm(t *target, name string) *asm {
	a := &asm{target: t, name: name, text: new(strings.Builder)}
	for _, p := range pointers[t.arch] {
		a.freePointers = append(a.freePointers, ptr(p))
	}
	for v := range t.vectors {
		a.freeVectors = append(a.freeVectors, vec(v))
	}
	if t.name == "avx512" {
		for k := 1; k < 8; k++ {
			a.freeMasks = append(a.freeMasks, mask(k))
		}
	}
	return a
}

// line emits one instruction.
func (a *asm) line(format string, args ...any) { fmt.Fprintf(a.text, "\t"+format+"\n", args...) }

// either emits the instructions of the target's architecture. Semicolons separate several.
func (a *asm) either(amd64, arm64 string, args ...any) {
	format := amd64
	if a.arm() {
		format = arm64
	}
	a.line("%s", strings.ReplaceAll(fmt.Sprintf(format, args...), "; ", "\n\t"))
}

// captured returns the instructions of body, and does not emit them.
func (a *asm) captured(body func()) string {
	before := a.text
	a.text = new(strings.Builder)
	defer func() { a.text = before }()
	body()
	return a.text.String()
}

func (a *asm) arm() bool { return a.arch == "arm64" }

// pointer allocates an integer register.
func (a *asm) pointer() ptr {
	if len(a.freePointers) == 0 {
		panic(a.name + ": out of integer registers")
	}
	p := a.freePointers[0]
	a.freePointers = a.freePointers[1:]
	return p
}

// free gives integer registers back.
func (a *asm) free(p ...ptr) { a.freePointers = append(p, a.freePointers...) }

// vector allocates a vector register.
func (a *asm) vector() vec {
	if len(a.freeVectors) == 0 {
		panic(a.name + ": out of vector registers")
	}
	v := a.freeVectors[0]
	a.freeVectors = a.freeVectors[1:]
	a.mostVectors = max(a.mostVectors, a.vectors-len(a.freeVectors))
	return v
}

// take allocates n vector registers.
func (a *asm) take(n int) []vec {
	v := make([]vec, n)
	for i := range v {
		v[i] = a.vector()
	}
	return v
}

// release gives vector registers back.
func (a *asm) release(v ...vec) { a.freeVectors = append(v, a.freeVectors...) }

func (a *asm) loadFrame(p ptr, from string) { a.either("MOVQ %s, %s", "MOVD %s, %s", from, p) }

// loadPointer loads an integer from offset bytes after base.
func (a *asm) loadPointer(p, base ptr, offset int) {
	a.loadFrame(p, fmt.Sprintf("%d(%s)", offset, base))
}

// setArgument stores p at an offset of the argument struct.
func (a *asm) setArgument(offset int, p ptr) {
	a.either("MOVQ %s, %v", "MOVD %s, %v", p, at(a.args, offset))
}

// ifBelow emits body, to run if p is below the unsigned integer at an offset of the argument
// struct.
func (a *asm) ifBelow(p ptr, offset int, body func()) {
	skip := a.label()
	if a.arm() {
		q := a.argument(offset)
		a.line("CMP %s, %s", q, p)
		a.line("BHS %s", skip)
		a.free(q)
	} else {
		a.line("CMPQ %s, %v", p, at(a.args, offset))
		a.line("JCC %s", skip)
	}
	body()
	a.place(skip)
}

// jumpIfBelow jumps to label if the unsigned integer at an offset of the argument struct is below n.
func (a *asm) jumpIfBelow(offset, n int, label string) {
	if a.arm() {
		p := a.argument(offset)
		a.line("CMP $%d, %s", n, p)
		a.line("BLO %s", label)
		a.free(p)
		return
	}
	a.line("CMPQ %v, $%d", at(a.args, offset), n)
	a.line("JCS %s", label)
}

// unlessBits emits body, to run if none of two bits of p, both below 31, is set.
func (a *asm) unlessBits(p ptr, i, j int, body func()) {
	skip := a.label()
	if a.arm() {
		a.line("TBNZ $%d, %s, %s", i, p, skip)
		a.line("TBNZ $%d, %s, %s", j, p, skip)
	} else {
		a.line("TESTL $%d, %s", 1<<i|1<<j, p)
		a.line("JNE %s", skip)
	}
	body()
	a.place(skip)
}

// argument allocates a register and loads the integer at an offset of the
// argument struct.
func (a *asm) argument(offset int) ptr {
	p := a.pointer()
	a.loadPointer(p, a.args, offset)
	return p
}

// move copies an integer register.
func (a *asm) move(to, from ptr) { a.either("MOVQ %s, %s", "MOVD %s, %s", from, to) }

// addConst adds a constant.
func (a *asm) addConst(p ptr, n int) {
	switch {
	case n == 0:
	case a.arm() && n < 0:
		a.line("SUB $%d, %s, %s", -n, p, p)
	case a.arm():
		a.line("ADD $%d, %s, %s", n, p, p)
	default:
		a.line("ADDQ $%d, %s", n, p)
	}
}

// add adds register q to p.
func (a *asm) add(p, q ptr) { a.either("ADDQ %s, %s", "ADD %s, %s, %[2]s", q, p) }

// sub subtracts register q from p.
func (a *asm) sub(p, q ptr) { a.either("SUBQ %s, %s", "SUB %s, %s, %[2]s", q, p) }

// shiftLeft multiplies p by 2ⁿ.
func (a *asm) shiftLeft(p ptr, n int) { a.either("SHLQ $%d, %s", "LSL $%d, %s, %[2]s", n, p) }

// label returns a new name for a position in the code. place puts the label
// there.
func (a *asm) label() string {
	a.labels++
	return fmt.Sprintf("l%d", a.labels)
}

func (a *asm) place(label string) { fmt.Fprintf(a.text, "%s:\n", label) }

func (a *asm) jump(label string) { a.line("JMP %s", label) }

// jumpIfZero jumps to label if p is 0.
func (a *asm) jumpIfZero(p ptr, label string) {
	a.either("TESTQ %s, %[1]s; JEQ %s", "CBZ %s, %s", p, label)
}

// jumpIfUnset loads the integer at an offset of the argument struct into p, and jumps to label if it is 0.
func (a *asm) jumpIfUnset(p ptr, offset int, label string) {
	a.loadPointer(p, a.args, offset)
	a.jumpIfZero(p, label)
}

// countDown subtracts n from p. It jumps to label if p is at least 0, or with
// positive, if p is above 0.
func (a *asm) countDown(p ptr, n int, label string, positive bool) {
	condition := "GE"
	if positive {
		condition = "GT"
	}
	a.either("SUBQ $%d, %s; J%s %s", "SUBS $%d, %s, %[2]s; B%s %s", n, p, condition, label)
}

// loop emits a loop that runs body count times, at least once. count is 0
// afterwards.
func (a *asm) loop(count ptr, body func()) {
	again := a.label()
	a.place(again)
	body()
	a.countDown(count, 1, again, true)
}

// interleaved emits body(0) … body(n−1) with their instructions in turn. Each
// body needs its own registers and may have no labels. A core looks only so far
// ahead for an instruction that is ready.
func (a *asm) interleaved(n int, body func(i int)) {
	parts := make([][]string, n)
	for i := range parts {
		parts[i] = strings.SplitAfter(a.captured(func() { body(i) }), "\n")
	}
	for line := range parts[0] {
		for _, p := range parts {
			a.text.WriteString(p[line])
		}
	}
}

// unrolled emits a loop that runs body(0) … body(n−1) and advance(n) as long as
// count is at least n, and then body(0) and advance(1) for the rest of count.
// count may be 0, and is 0 afterwards.
func (a *asm) unrolled(count ptr, n int, body func(u int), advance func(n int)) {
	a.unrolledAs(count, n, func() { each(n, body) }, body, advance)
}

func each(n int, body func(i int)) {
	for i := range n {
		body(i)
	}
}

// unrolledAs is unrolled with group instead of body(0) … body(n−1).
func (a *asm) unrolledAs(count ptr, n int, group func(), body func(u int), advance func(n int)) {
	a.groups(count, n, group, advance)
	a.rest(count, func() {}, body, advance)
}

// groups emits the first loop of unrolledAs.
func (a *asm) groups(count ptr, n int, group func(), advance func(n int)) {
	if n > 1 {
		many, few := a.label(), a.label()
		a.either("SUBQ $%d, %s; JLT %s; PCALIGN $32", "SUBS $%d, %s, %[2]s; BLT %s", n, count, few)
		a.place(many)
		group()
		advance(n)
		a.countDown(count, n, many, false)
		a.place(few)
		a.addConst(count, n)
	}
}

// rest emits the second loop of unrolledAs. If count is not 0, first runs before it.
func (a *asm) rest(count ptr, first func(), body func(u int), advance func(n int)) {
	done, again := a.label(), a.label()
	a.jumpIfZero(count, done)
	first()
	a.place(again)
	body(0)
	advance(1)
	a.countDown(count, 1, again, true)
	a.place(done)
}

// end emits the return from the kernel.
func (a *asm) end() {
	if !a.arm() {
		a.line("VZEROUPPER")
	}
	a.line("RET")
}
