//go:build generator

package main

import (
	"fmt"
	"slices"
	"strings"
)

// This file gives registers of AVX2 to straight code that was emitted with virtual ones. Several
// interleaved copies of a formula then fit into the 16 registers, and share their constants.

// virtual returns the register that stands for v in copy i of some code.
func virtual(v vec, i int) vec { return v + vec(firstVirtual*(i+1)) }

const firstVirtual = 100

// A value is what a virtual register holds until an instruction overwrites it without reading it.
type value struct {
	load    *instruction // if it comes from memory and is not loaded yet
	changed bool         // an FMA adds to it
	same    *value       // of the equal load just before its own, or nil
	readers []int        // the indices of the instructions that read it and are not emitted yet
	held    vec
}

// An instruction has a value for each virtual operand, and nil for the others.
type instruction struct {
	op       string
	operands []string
	values   []*value
	defines  bool // its last operand is a new value
}

// allocated emits body, which has no labels, with registers from free in place of the virtual ones.
// A load moves down to its first reader, so body must not change its address or memory in between.
// It may overwrite stack.
func (a *asm) allocated(free []vec, stack ptr, body func()) {
	code := parse(a.captured(body))
	shareLoads(code)
	r := allocator{asm: a, free: slices.Clone(free), stack: stack}
	for _, in := range code {
		if !in.loads() {
			r.emit(in)
		}
	}
}

func parse(text string) (code []*instruction) {
	values := map[vec]*value{}
	for line := range strings.Lines(text) {
		op, operands, _ := strings.Cut(strings.TrimSpace(line), " ")
		in := &instruction{op: op, operands: strings.Split(operands, ", ")}
		for i, operand := range in.operands {
			var v vec
			if _, err := fmt.Sscanf(operand, "Y%d", &v); err == nil && v >= firstVirtual && i == len(in.operands)-1 {
				if in.defines = !strings.HasPrefix(op, "VFM") && !strings.HasPrefix(op, "VFNM"); in.defines {
					values[v] = new(value)
				} else {
					values[v].changed = true
				}
			}
			in.values = append(in.values, values[v])
		}
		code = append(code, in)
	}
	return code
}

func (in *instruction) loads() bool {
	return in.defines && len(in.operands) == 2 && strings.Contains(in.operands[0], "(")
}

// shareLoads lets successive loads of one place share a value, unless an FMA changes it. It also
// lists the readers of all values.
func shareLoads(code []*instruction) {
	var last *instruction // the load whose value the next may share
	for index, in := range code {
		if !in.loads() {
			last = nil
			for i, v := range in.values {
				if v != nil && v.same != nil {
					in.values[i] = v.same
				}
			}
			for _, v := range in.read() {
				v.readers = append(v.readers, index)
			}
			continue
		}
		switch v := in.values[1]; {
		case v.changed:
			v.load, last = in, nil
		case last != nil && last.op == in.op && last.operands[0] == in.operands[0]:
			v.same = last.values[1]
		default:
			v.load, last = in, in
		}
	}
}

// read returns the values that the instruction reads.
func (in *instruction) read() []*value {
	values := slices.Clone(in.values)
	if in.defines {
		values = values[:len(values)-1]
	}
	return slices.DeleteFunc(values, func(v *value) bool { return v == nil })
}

// An allocator emits instructions in order. A register is free after its value's last reader. If none is
// free, the value that is read last is spilled to the stack (Belady's rule).
type allocator struct {
	*asm
	free  []vec
	live  []*value // that have a register
	stack ptr
	slots int // of the stack, in use
}

func (r *allocator) emit(in *instruction) {
	// A value with one reader needs no register if it can be that instruction's operand in memory.
	if v := in.values[0]; len(in.operands) == 3 && v != nil && v.load != nil && v.load.op == "VMOVUPS" && len(v.readers) == 1 {
		in.operands[0], in.values[0] = v.load.operands[0], nil
	}
	for _, v := range in.read() {
		if v.load != nil {
			r.hold(v)
			r.line("%s %s, Y%d", v.load.op, v.load.operands[0], v.held)
			v.load = nil
		}
	}
	for _, v := range in.read() {
		if v.readers = v.readers[1:]; len(v.readers) == 0 {
			r.drop(v)
		}
	}
	if in.defines {
		r.hold(in.values[len(in.values)-1])
	}
	for i, v := range in.values {
		if v != nil {
			in.operands[i] = fmt.Sprintf("Y%d", v.held)
		}
	}
	r.line("%s %s", in.op, strings.Join(in.operands, ", "))
}

// hold gives a value a register.
func (r *allocator) hold(v *value) {
	if len(r.free) == 0 {
		r.spill(slices.MaxFunc(r.live, func(a, b *value) int { return a.readers[0] - b.readers[0] }))
	}
	v.held, r.free, r.live = r.free[0], r.free[1:], append(r.live, v)
}

// drop takes a value's register back.
func (r *allocator) drop(v *value) {
	r.free, r.live = append(r.free, v.held), slices.DeleteFunc(r.live, func(w *value) bool { return w == v })
}

// spill moves a value to the stack, whose slots are aligned so that none spans two cache lines.
func (r *allocator) spill(v *value) {
	if r.slots == 0 {
		r.line("LEAQ %d(SP), %s", r.bytes()-1, r.stack)
		r.line("ANDQ $%d, %s", -r.bytes(), r.stack)
	}
	slot := at(r.stack, r.slots*r.bytes())
	r.slots++
	r.frame = max(r.frame, (r.slots+1)*r.bytes())
	r.store(v.held, slot)
	v.load = &instruction{op: "VMOVUPS", operands: []string{slot.String()}}
	r.drop(v)
}
