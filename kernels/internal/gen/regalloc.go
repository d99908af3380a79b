//go:build generator

package main

import (
	"fmt"
	"slices"
	"strings"
)

// This file is a register allocator for AVX2. It maps the virtual vector
// registers of straight-line code to physical ones. Several interleaved copies
// of a formula then fit into the 16 registers, and share the loads of their
// constants.

// virtualRegister returns the virtual vector register that stands for v in one
// of several interleaved copies of a code sequence.
func virtualRegister(v vecReg, copyIndex int) vecReg {
	return v + vecReg(firstVirtualRegister*(copyIndex+1))
}

// firstVirtualRegister is the lowest number of a virtual vector register, and
// the distance between the registers of two copies of the code. It exceeds the
// numbers of all physical registers.
const firstVirtualRegister = 100

// A virtualRegValue is one value of a virtual register, which is the unit of
// register allocation. The value begins at the instruction that defines it, and
// ends when an instruction overwrites the register without reading it.
type virtualRegValue struct {
	// deferredLoad is the load instruction that must be emitted before the
	// value's next use. It is nil if the value does not wait in memory.
	deferredLoad *instruction
	// modifiedByFMA is true if an FMA instruction updates the value in place,
	// so that the value cannot share its register with a duplicate load.
	modifiedByFMA bool
	// duplicateLoadOf is the value of an identical load just before this
	// value's load, or nil. Instructions then read that earlier value instead.
	duplicateLoadOf *virtualRegValue
	// pendingReaderIndices lists the instructions that read the value and are
	// not emitted yet, by their index in the code.
	pendingReaderIndices []int
	physicalReg          vecReg
}

// An instruction is a parsed line of assembly, for the register allocator.
// operandValues has an entry for each operand: the value of a virtual register,
// or nil for any other operand.
type instruction struct {
	mnemonic      string
	operands      []string
	operandValues []*virtualRegValue
	// definesNewVirtualRegValue is true if the instruction overwrites a virtual
	// register, its last operand, with a new value.
	definesNewVirtualRegValue bool
}

// withRegisterAllocation emits body, and replaces the virtual vector registers
// in its code by physical ones from freeRegs. body must not contain labels.
// Each load is delayed until its first reader, so body must not change the
// load's address or memory in between. If values are spilled to the stack, the
// code overwrites the register spillBase.
func (a *assembler) withRegisterAllocation(freeRegs []vecReg, spillBase intReg, body func()) {
	code := parseInstructions(a.captureCode(body))
	mergeDuplicateLoads(code)
	r := registerAllocator{assembler: a, freeRegs: slices.Clone(freeRegs), spillBase: spillBase}
	for _, in := range code {
		if !in.isLoad() {
			r.emit(in)
		}
	}
}

func parseInstructions(text string) (code []*instruction) {
	values := map[vecReg]*virtualRegValue{}
	for line := range strings.Lines(text) {
		op, operands, _ := strings.Cut(strings.TrimSpace(line), " ")
		in := &instruction{mnemonic: op, operands: strings.Split(operands, ", ")}
		for i, operand := range in.operands {
			var v vecReg
			if _, err := fmt.Sscanf(operand, "Y%d", &v); err == nil && v >= firstVirtualRegister && i == len(in.operands)-1 {
				if in.definesNewVirtualRegValue = !strings.HasPrefix(op, "VFM") && !strings.HasPrefix(op, "VFNM"); in.definesNewVirtualRegValue {
					values[v] = new(virtualRegValue)
				} else {
					values[v].modifiedByFMA = true
				}
			}
			in.operandValues = append(in.operandValues, values[v])
		}
		code = append(code, in)
	}
	return code
}

func (in *instruction) isLoad() bool {
	return in.definesNewVirtualRegValue && len(in.operands) == 2 && strings.Contains(in.operands[0], "(")
}

// mergeDuplicateLoads lets consecutive loads from the same address share one
// value, and so one register, unless an FMA modifies that value. It also
// records which instructions read each value.
func mergeDuplicateLoads(code []*instruction) {
	// the previous load, with which an identical load may be merged
	var last *instruction
	for index, in := range code {
		if !in.isLoad() {
			last = nil
			for i, v := range in.operandValues {
				if v != nil && v.duplicateLoadOf != nil {
					in.operandValues[i] = v.duplicateLoadOf
				}
			}
			for _, v := range in.inputValues() {
				v.pendingReaderIndices = append(v.pendingReaderIndices, index)
			}
			continue
		}
		switch v := in.operandValues[1]; {
		case v.modifiedByFMA:
			v.deferredLoad, last = in, nil
		case last != nil && last.mnemonic == in.mnemonic && last.operands[0] == in.operands[0]:
			v.duplicateLoadOf = last.operandValues[1]
		default:
			v.deferredLoad, last = in, in
		}
	}
}

// inputValues returns the values of the virtual registers that the instruction
// reads.
func (in *instruction) inputValues() []*virtualRegValue {
	values := slices.Clone(in.operandValues)
	if in.definesNewVirtualRegValue {
		values = values[:len(values)-1]
	}
	return slices.DeleteFunc(values, func(v *virtualRegValue) bool { return v == nil })
}

// A registerAllocator assigns physical vector registers to virtual ones, while
// it emits instructions in their original order. A register becomes free after
// the last instruction that reads its value. If no register is free, the
// allocator spills the value whose next use is furthest away (Belady's rule).
type registerAllocator struct {
	*assembler
	freeRegs []vecReg
	// liveValues lists the values that currently occupy a physical register.
	liveValues []*virtualRegValue
	spillBase  intReg
	// numSpillSlots counts the stack slots in use for spilled vector registers.
	numSpillSlots int
}

func (r *registerAllocator) emit(in *instruction) {
	// If only this instruction reads a loaded value, fold the load into the
	// instruction as a memory operand. The value then needs no register.
	if v := in.operandValues[0]; len(in.operands) == 3 && v != nil && v.deferredLoad != nil && v.deferredLoad.mnemonic == "VMOVUPS" && len(v.pendingReaderIndices) == 1 {
		in.operands[0], in.operandValues[0] = v.deferredLoad.operands[0], nil
	}
	for _, v := range in.inputValues() {
		if v.deferredLoad != nil {
			r.assignRegister(v)
			r.emitLine("%s %s, Y%d", v.deferredLoad.mnemonic, v.deferredLoad.operands[0], v.physicalReg)
			v.deferredLoad = nil
		}
	}
	for _, v := range in.inputValues() {
		if v.pendingReaderIndices = v.pendingReaderIndices[1:]; len(v.pendingReaderIndices) == 0 {
			r.releaseRegister(v)
		}
	}
	if in.definesNewVirtualRegValue {
		r.assignRegister(in.operandValues[len(in.operandValues)-1])
	}
	for i, v := range in.operandValues {
		if v != nil {
			in.operands[i] = fmt.Sprintf("Y%d", v.physicalReg)
		}
	}
	r.emitLine("%s %s", in.mnemonic, strings.Join(in.operands, ", "))
}

// assignRegister gives the value v a physical register. If no register is free,
// it first spills another value to the stack.
func (r *registerAllocator) assignRegister(v *virtualRegValue) {
	if len(r.freeRegs) == 0 {
		r.spill(slices.MaxFunc(r.liveValues, func(a, b *virtualRegValue) int { return a.pendingReaderIndices[0] - b.pendingReaderIndices[0] }))
	}
	v.physicalReg, r.freeRegs, r.liveValues = r.freeRegs[0], r.freeRegs[1:], append(r.liveValues, v)
}

// releaseRegister returns the physical register of the value v to the
// allocator's free list.
func (r *registerAllocator) releaseRegister(v *virtualRegValue) {
	r.freeRegs, r.liveValues = append(r.freeRegs, v.physicalReg), slices.DeleteFunc(r.liveValues, func(w *virtualRegValue) bool { return w == v })
}

// spill stores the value v in a new stack slot, and frees its register. The
// slots are aligned to the vector size, so that no slot spans two cache lines.
func (r *registerAllocator) spill(v *virtualRegValue) {
	if r.numSpillSlots == 0 {
		r.emitLine("LEAQ %d(SP), %s", r.vectorBytes()-1, r.spillBase)
		r.emitLine("ANDQ $%d, %s", -r.vectorBytes(), r.spillBase)
	}
	slot := memAt(r.spillBase, r.numSpillSlots*r.vectorBytes())
	r.numSpillSlots++
	r.stackFrameBytes = max(r.stackFrameBytes, (r.numSpillSlots+1)*r.vectorBytes())
	r.store(v.physicalReg, slot)
	v.deferredLoad = &instruction{mnemonic: "VMOVUPS", operands: []string{slot.String()}}
	r.releaseRegister(v)
}
