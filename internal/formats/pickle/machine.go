package pickle

import (
	"encoding/binary"
	"fmt"
	"math"
	"strconv"
)

// maxName is the longest name of a module or a function, in bytes.
const maxName = 256

// unpickler is the stack machine.
type unpickler struct {
	b     []byte // the rest of the file
	stack []any
	marks []int // stack heights at the open marks
	memo  map[int]any

	globals    []Global
	references []Reference
}

func (u *unpickler) take(n int) []byte {
	if n < 0 || n > len(u.b) {
		panic(ErrDamaged)
	}
	b := u.b[:n:n]
	u.b = u.b[n:]
	return b
}

// number reads a little-endian number of n bytes.
func (u *unpickler) number(n int) int {
	var b [8]byte
	copy(b[:], u.take(n))
	v := binary.LittleEndian.Uint64(b[:])
	if v > math.MaxInt64 {
		panic(ErrDamaged)
	}
	return int(v)
}

func (u *unpickler) push(v any) { u.stack = append(u.stack, v) }

// height returns the number of values since the last mark.
func (u *unpickler) height() int {
	if len(u.marks) == 0 {
		return len(u.stack)
	}
	return len(u.stack) - u.marks[len(u.marks)-1]
}

func (u *unpickler) top() any {
	if u.height() == 0 {
		panic(ErrDamaged)
	}
	return u.stack[len(u.stack)-1]
}

func (u *unpickler) pop() any {
	v := u.top()
	u.stack = u.stack[:len(u.stack)-1]
	return v
}

// popMark returns the values since the last mark.
func (u *unpickler) popMark() []any {
	if len(u.marks) == 0 {
		panic(ErrDamaged)
	}
	at := u.marks[len(u.marks)-1]
	u.marks = u.marks[:len(u.marks)-1]
	items := append([]any(nil), u.stack[at:]...)
	u.stack = u.stack[:at]
	return items
}

// popN returns the last n values as a tuple.
func (u *unpickler) popN(n int) Tuple {
	t := make(Tuple, n)
	for i := range t {
		t[n-1-i] = u.pop()
	}
	return t
}

// step executes one instruction.
func (u *unpickler) step(op byte) error {
	switch op {
	case 0x80: // PROTO
		u.take(1)
	case 0x95: // FRAME
		u.take(8)
	case '(':
		u.marks = append(u.marks, len(u.stack))
	case '0', '1': // POP and POP_MARK, which end a tuple that contains itself
		if op == '0' && u.height() > 0 {
			u.pop()
		} else {
			u.popMark()
		}
	case '2': // DUP
		u.push(u.top())
	case 0x97: // NEXT_BUFFER
		u.push(Reference{})
	case 0x98: // READONLY_BUFFER
		u.top()
	case 'N':
		u.push(nil)
	case 0x88, 0x89:
		u.push(op == 0x88)
	case 'K':
		u.push(u.number(1))
	case 'M':
		u.push(u.number(2))
	case 'J':
		u.push(int(int32(u.number(4))))
	case 0x8a:
		u.push(long(u.take(u.number(1))))
	case 0x8b:
		u.push(long(u.take(u.number(4))))
	case 'I', 'L', 'F', 'S', 'V':
		u.push(u.literal(op))
	case 'G':
		u.push(math.Float64frombits(binary.BigEndian.Uint64(u.take(8))))
	case 'U', 'C':
		u.push(u.take(u.number(1)))
	case 'T', 'B':
		u.push(u.take(u.number(4)))
	case 0x8e, 0x96:
		u.push(u.take(u.number(8)))
	case 0x8c:
		u.push(string(u.take(u.number(1))))
	case 'X':
		u.push(string(u.take(u.number(4))))
	case 0x8d:
		u.push(string(u.take(u.number(8))))
	case 'p', 'q', 'r', 0x94, 'g', 'h', 'j':
		u.remember(op)
	default:
		return u.build(op)
	}
	return nil
}

// remember stores the last value in the memo, or pushes a value from it.
func (u *unpickler) remember(op byte) {
	at := len(u.memo)
	switch op {
	case 'p', 'g':
		var err error
		if at, err = strconv.Atoi(u.line()); err != nil {
			panic(ErrDamaged)
		}
	case 'q', 'h':
		at = u.number(1)
	case 'r', 'j':
		at = u.number(4)
	}
	if op == 'g' || op == 'h' || op == 'j' {
		v, found := u.memo[at]
		if !found {
			panic(ErrDamaged)
		}
		u.push(v)
		return
	}
	u.memo[at] = u.top()
}

// build executes an instruction that combines values.
func (u *unpickler) build(op byte) error {
	switch op {
	case ']', 0x8f:
		u.push(&List{})
	case '}':
		u.push(&Dict{})
	case 'l':
		u.push(&List{u.popMark()})
	case 'd':
		items := u.popMark()
		u.push(&Dict{})
		return u.add(items, true)
	case ')':
		u.push(Tuple{})
	case 0x85, 0x86, 0x87:
		u.push(u.popN(int(op - 0x84)))
	case 't', 0x91:
		u.push(Tuple(u.popMark()))
	case 'a':
		return u.add(u.popN(1), false)
	case 'e', 0x90:
		return u.add(u.popMark(), false)
	case 's':
		return u.add(u.popN(2), true)
	case 'u':
		return u.add(u.popMark(), true)
	default:
		return u.object(op)
	}
	return nil
}

// add adds items, or pairs of keys and values, to the last value.
func (u *unpickler) add(items []any, pairs bool) error {
	v := u.top()
	list, isList := v.(*List)
	dict, isDict := v.(*Dict)
	call, isCall := v.(*Call)
	switch {
	case pairs && len(items)%2 != 0:
		return ErrDamaged
	case isList && !pairs:
		list.Items = append(list.Items, items...)
	case isDict && pairs:
		dict.Items = append(dict.Items, items...)
	case isCall:
		call.Items = append(call.Items, items...)
	default:
		return ErrDamaged
	}
	return nil
}

// object executes an instruction that names or calls a function, or sets an
// object's state.
func (u *unpickler) object(op byte) error {
	switch op {
	case 'c':
		return u.global(u.line(), u.line())
	case 0x93:
		name, _ := u.pop().(string)
		module, _ := u.pop().(string)
		return u.global(module, name)
	case 0x82, 0x83, 0x84: // EXT1, EXT2 and EXT4 name a function by a number that Python's copyreg knows
		return u.global("copyreg", fmt.Sprint("extension", u.number(1<<(op-0x82))))
	case 'P':
		u.refer(u.line())
	case 'Q':
		u.refer(u.pop())
	case 'i': // INST and OBJ create objects of Python 2's old classes
		args := u.popMark()
		if err := u.global(u.line(), u.line()); err != nil {
			return err
		}
		u.call(u.pop(), args)
	case 'o':
		items := u.popMark()
		if len(items) == 0 {
			return ErrDamaged
		}
		u.call(items[0], items[1:])
	case 0x92: // NEWOBJ_EX; no caller needs its keyword arguments
		u.pop()
		fallthrough
	case 'R', 0x81:
		args, is := u.pop().(Tuple)
		if !is {
			return ErrDamaged
		}
		u.call(u.pop(), args)
	case 'b':
		state := u.pop()
		call, is := u.pop().(*Call)
		if !is {
			return ErrDamaged
		}
		call.State = state
		u.push(call)
	default:
		return fmt.Errorf("instruction %#02x is unknown, so %w", op, ErrDamaged)
	}
	return nil
}

func (u *unpickler) refer(id any) {
	u.references = append(u.references, Reference{id})
	u.push(Reference{id})
}

func (u *unpickler) call(function any, args Tuple) {
	name, _ := function.(Global)
	u.push(&Call{Function: name, Args: args})
}

func (u *unpickler) global(module, name string) error {
	if len(module) > maxName || len(name) > maxName {
		return ErrDamaged
	}
	g := Global(module + "." + name)
	u.globals = append(u.globals, g)
	u.push(g)
	return nil
}

// long decodes an integer in two's complement.
func long(b []byte) any {
	if len(b) > 8 {
		return Long(b)
	}
	var word [8]byte
	copy(word[8-len(b):], b)
	return int(int64(binary.LittleEndian.Uint64(word[:])) >> (64 - 8*len(b)))
}
