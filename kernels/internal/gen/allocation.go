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
	readers int          // that are not emitted yet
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
// If the registers are too few, allocated emits nothing and returns false.
func (a *asm) allocated(free []vec, body func()) bool {
	code := parse(a.captured(body))
	shareLoads(code)
	r := allocator{free: slices.Clone(free)}
	for _, in := range code {
		if !in.loads() {
			r.emit(in)
		}
	}
	if !r.exhausted {
		a.text.WriteString(r.text.String())
	}
	return !r.exhausted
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
// counts the readers of all values.
func shareLoads(code []*instruction) {
	var last *instruction // the load whose value the next may share
	for _, in := range code {
		if !in.loads() {
			last = nil
			for i, v := range in.values {
				if v != nil && v.same != nil {
					in.values[i] = v.same
				}
			}
			for _, v := range in.read() {
				v.readers++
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

// An allocator emits instructions in order. A register is free after its value's last reader.
type allocator struct {
	free      []vec
	exhausted bool
	text      strings.Builder
}

func (r *allocator) emit(in *instruction) {
	for _, v := range in.read() {
		if load := v.load; load != nil {
			v.load = nil
			r.emit(load)
		}
	}
	for _, v := range in.read() {
		if v.readers--; v.readers == 0 {
			r.free = append(r.free, v.held)
		}
	}
	if in.defines {
		if r.exhausted = r.exhausted || len(r.free) == 0; r.exhausted {
			return
		}
		in.values[len(in.values)-1].held, r.free = r.free[0], r.free[1:]
	}
	for i, v := range in.values {
		if v != nil {
			in.operands[i] = fmt.Sprintf("Y%d", v.held)
		}
	}
	fmt.Fprintf(&r.text, "\t%s %s\n", in.op, strings.Join(in.operands, ", "))
}
