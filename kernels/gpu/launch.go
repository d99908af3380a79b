package gpu

import (
	"cmp"
	"fmt"
	"math"
	"reflect"
	"strings"
)

// This file calls the functions of the files *.cl as kernels. A function is named "file.function". Its
// parameters correspond to the Go arguments:
//
//	int, bool, named integers   int
//	uint32, float32, float64    uint, float, double
//	a device slice              a pointer to global memory, which is null for an empty slice
//	a struct, such as Maps      a struct with the same type name and field names, which the file declares
//	localFloats                 a pointer to local memory
//	define                      no parameter, but a macro
//
// The first launch generates the kernel, which unpacks these values and calls the function. OpenCL passes
// whole buffers, so that kernel also adds the offsets of the slices.

// A define is a macro for the program of one kernel. Each distinct value is compiled separately.
type define struct {
	name  string
	value int
}

// localFloats is the length of an array in local memory, which a work-group shares. Each distinct length is
// compiled separately.
type localFloats int

// defaultGroupSize is the number of work-items in a work-group of forEach. All GPUs support it.
const defaultGroupSize = 256

// forEach calls a function on the device once for each index from 0 to below count. The index is the
// function's first argument.
func (s *Stream) forEach(function string, count int, args ...any) {
	if count > maxBufferElements {
		s.Abort(fmt.Errorf("%w: %s has %d work-items, and the limit is %d", ErrOutOfMemory, function, count, maxBufferElements))
	}
	s.run(function, count, ceilDiv(count, defaultGroupSize), defaultGroupSize, args)
}

// forEachGroup calls a function on the device in each work-item of some work-groups. The function finds its
// work with get_group_id(0) and get_local_id(0). Each distinct groupSize is compiled separately.
func (s *Stream) forEachGroup(function string, groups, groupSize int, args ...any) {
	s.run(function, noIndex, groups, groupSize, args)
}

// noIndex is the count of a launch whose function takes no index.
const noIndex = -1

func (s *Stream) run(function string, count, groups, groupSize int, args []any) {
	if groups == 0 {
		return
	}
	l := &s.launch
	l.encode(s, function, count, groupSize, args, false)
	kernel, ok := s.kernels[string(l.key)]
	if !ok {
		l.encode(s, function, count, groupSize, args, true)
		var err error
		if kernel, err = s.driver.Compile(l.program(function, count, groupSize)); err != nil {
			s.Abort(fmt.Errorf("kernel %s: %w", function, err))
		}
		s.kernels[string(l.key)] = kernel
	}
	if err := s.driver.Launch(kernel, groups, groupSize, l.scalars, l.buffers); err != nil {
		s.Abort(fmt.Errorf("kernel %s: %w", function, err))
	}
}

// A launch holds the encoded arguments of one call. A Stream reuses it.
type launch struct {
	// key identifies the kernel: the function, and all that is compiled into it.
	key     []byte
	scalars []uint32
	buffers []Buffer

	// generates is true if encode also collects the following parts of the kernel's source.
	generates bool
	// macros come before the function's file, and arrays declare local memory.
	macros, arrays []string
	// arguments holds an expression for each argument of the function.
	arguments []string
}

func (l *launch) encode(s *Stream, function string, count, groupSize int, args []any, generates bool) {
	*l = launch{key: fmt.Appendf(l.key[:0], "%s %d", function, groupSize), scalars: append(l.scalars[:0], uint32(count)), buffers: l.buffers[:0], generates: generates}
	for i, arg := range args {
		switch arg := arg.(type) {
		case define:
			l.key = fmt.Appendf(l.key, " %d", arg.value)
			l.macros = append(l.macros, l.source("#define %s %d\n", arg.name, arg.value))
		case localFloats:
			l.key = fmt.Appendf(l.key, " %d", arg)
			l.arrays = append(l.arrays, l.source("  local float array%d[%d] __attribute__((aligned(16)));\n", i, arg))
			l.arguments = append(l.arguments, l.source("array%d", i))
		default:
			if expression := l.encodeValue(s, reflect.ValueOf(arg)); generates {
				l.arguments = append(l.arguments, expression)
			}
		}
	}
}

// source formats a part of the kernel's source, if that is being generated.
func (l *launch) source(format string, args ...any) string {
	if !l.generates {
		return ""
	}
	return fmt.Sprintf(format, args...)
}

// encodeValue appends v to the launch's scalars and buffers, and returns the expression that restores v on
// the device.
func (l *launch) encodeValue(s *Stream, v reflect.Value) string {
	switch v.Kind() {
	case reflect.Bool:
		if v.Bool() {
			return l.scalar("(int)%s", 1)
		}
		return l.scalar("(int)%s", 0)
	case reflect.Int, reflect.Int32:
		return l.scalar("(int)%s", uint32(v.Int()))
	case reflect.Uint8, reflect.Uint32:
		return l.scalar("%s", uint32(v.Uint()))
	case reflect.Float32:
		return l.scalar("as_float(%s)", math.Float32bits(float32(v.Float())))
	case reflect.Float64:
		bits := math.Float64bits(v.Float())
		return l.scalar("as_double(upsample(%s, ", uint32(bits>>32)) + l.scalar("%s))", uint32(bits))
	case reflect.Slice:
		return l.encodeSlice(s, v)
	case reflect.Struct:
		var fields string
		for i := range v.NumField() {
			if expression := l.encodeValue(s, v.Field(i)); l.generates {
				fields += fmt.Sprintf(".%s = %s, ", v.Type().Field(i).Name, expression)
			}
		}
		return l.source("(%s){%s}", v.Type().Name(), fields)
	}
	panic("gpu: a kernel cannot take an argument of type " + v.Type().String())
}

func (l *launch) scalar(format string, bits uint32) string {
	l.scalars = append(l.scalars, bits)
	if !l.generates {
		return ""
	}
	return fmt.Sprintf(format, fmt.Sprintf("scalars.words[%d]", len(l.scalars)-1))
}

func (l *launch) encodeSlice(s *Stream, v reflect.Value) string {
	var buffer Buffer
	var offset int
	element := v.Type().Elem()
	if v.Len() > 0 {
		buffer, offset = s.locate(v.Pointer())
	}
	l.buffers = append(l.buffers, buffer)
	start := l.scalar("%s", uint32(offset/int(element.Size())))
	return l.source("(global %s *)buffer%d + %s", elementTypeName(element), len(l.buffers)-1, start)
}

// elementTypeName returns OpenCL's name for the elements of a device slice. A struct must have the same
// layout in Go and in OpenCL C.
func elementTypeName(t reflect.Type) string {
	names := [reflect.Struct + 1]string{
		reflect.Float32: "float", reflect.Float64: "double", reflect.Uint8: "uchar", reflect.Int16: "short", reflect.Int32: "int", reflect.Uint32: "uint",
	}
	return cmp.Or(names[t.Kind()], t.Name())
}

// program returns the source of the launch's kernel: the file of the function, and the entry point.
func (l *launch) program(function string, count, groupSize int) string {
	file, name, _ := strings.Cut(function, ".")
	var b strings.Builder
	b.WriteString(strings.Join(l.macros, "") + programSource(file+".cl"))
	fmt.Fprintf(&b, "\ntypedef struct { uint words[%d]; } Scalars;\n", len(l.scalars))
	fmt.Fprintf(&b, "kernel __attribute__((reqd_work_group_size(%d, 1, 1))) void %s(Scalars scalars", groupSize, EntryPoint)
	for i := range l.buffers {
		fmt.Fprintf(&b, ", global void *buffer%d", i)
	}
	b.WriteString(") {\n" + strings.Join(l.arrays, ""))
	arguments := l.arguments
	if count != noIndex {
		b.WriteString("  if (get_global_id(0) >= scalars.words[0]) return;\n")
		arguments = append([]string{"get_global_id(0)"}, arguments...)
	}
	fmt.Fprintf(&b, "  %s(%s);\n}\n", name, strings.Join(arguments, ",\n    "))
	return b.String()
}

func ceilDiv(n, d int) int { return (n + d - 1) / d }
