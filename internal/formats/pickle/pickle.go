// Package pickle reads Python's pickles without running them.
//
// A pickle is a program for a small stack machine, and Python's reader calls any function
// that it names. This reader calls nothing: it records each call as a value, which the
// caller interprets. It knows all instructions of protocols 0 to 5 (PEP 307, 3154
// and 574). Its memory is in proportion to the input. Values can contain themselves.
package pickle

import "errors"

// The values of a pickle are int, float64, bool, string (text), []byte, nil and these types.
type (
	// List is a list or a set.
	List struct{ Items []any }
	// Dict is a dictionary: key, value, key, value.
	Dict struct{ Items []any }
	// Tuple is a tuple or a frozen set.
	Tuple []any
	// Long is an integer of more than 8 bytes, in little-endian order.
	Long []byte
	// Global names a function or a class, such as "collections.OrderedDict".
	Global string
	// Reference stands for a value outside of the pickle.
	Reference struct{ ID any }
	// Call is an object: the call that creates it, and what is added to it later.
	Call struct {
		Function Global // "" if the callee has no name
		Args     Tuple
		State    any
		Items    []any // as in a List or a Dict
	}
)

// Pickle is the result of Read.
type Pickle struct {
	Value      any
	Globals    []Global
	References []Reference
	Len        int // bytes
}

// ErrDamaged is the error for a pickle that is incomplete or contradicts itself.
var ErrDamaged = errors.New("the pickle is damaged: fetch the file again")

// maxInstructions bounds a pickle. CIFAR-100's training file has about 200,000.
const maxInstructions = 1 << 22

// Read reads the pickle at the start of b. Byte strings share b's memory. A value that the
// pickle refers to repeatedly exists once.
func Read(b []byte) (p Pickle, err error) {
	u := unpickler{b: b, memo: map[int]any{}}
	defer func() {
		// take, pop and popMark panic with ErrDamaged if the input ends early, so
		// instructions need not check their operands.
		if r := recover(); r != nil {
			if r != ErrDamaged { //nolint:errorlint // compare identity
				panic(r)
			}
			p, err = Pickle{}, ErrDamaged
		}
	}()
	for range maxInstructions {
		op := u.take(1)[0]
		if op == '.' {
			return Pickle{u.pop(), u.globals, u.references, len(b) - len(u.b)}, nil
		}
		if err := u.step(op); err != nil {
			return Pickle{}, err
		}
	}
	return Pickle{}, ErrDamaged
}

// Get returns the value of a key. Keys may be text or bytes.
func (d *Dict) Get(key string) (value any, found bool) {
	for i := 0; i < len(d.Items); i += 2 {
		name := d.Items[i]
		if call, is := name.(*Call); is && len(call.Args) > 0 && call.Args[0] == key {
			name, _ = Bytes(call) // how protocol 2 writes bytes
		}
		if text, is := Text(name); is && text == key {
			value, found = d.Items[i+1], true
		}
	}
	return value, found
}

// Text returns a string. Python 2 writes it as bytes.
func Text(v any) (text string, is bool) {
	switch v := v.(type) {
	case string:
		return v, true
	case []byte:
		return string(v), true
	}
	return "", false
}

// Bytes returns a string of bytes. Python 3 writes it as encoded text in
// protocol 2.
func Bytes(v any) ([]byte, bool) {
	if b, is := v.([]byte); is {
		return b, true
	}
	call, is := v.(*Call)
	if !is || call.Function != "_codecs.encode" || len(call.Args) != 2 {
		return nil, false
	}
	text, is := call.Args[0].(string)
	if code, _ := Text(call.Args[1]); !is || code != "latin1" {
		return nil, false
	}
	b := make([]byte, 0, len(text))
	for _, r := range text {
		if r > 0xff {
			return nil, false
		}
		b = append(b, byte(r))
	}
	return b, true
}
