package data

import (
	"bytes"
	"fmt"
	"io"

	"convoy/internal/formats/pickle"
)

// numpyFunctions lists the only functions that a pickled data set may name. numpy 2 has
// renamed some of them.
var numpyFunctions = map[pickle.Global]string{
	"numpy.core.multiarray._reconstruct":  "_reconstruct",
	"numpy._core.multiarray._reconstruct": "_reconstruct",
	"numpy.core.numeric._frombuffer":      "_frombuffer",
	"numpy._core.numeric._frombuffer":     "_frombuffer",
	"numpy.ndarray":                       "ndarray",
	"numpy.dtype":                         "dtype",
	"_codecs.encode":                      "encode",
}

// unpickle returns the value of a pickle of numpy's arrays.
func unpickle(b []byte) (any, error) {
	p, err := pickle.Read(b)
	for _, g := range p.Globals {
		if numpyFunctions[g] == "" {
			return nil, fmt.Errorf("the pickle wants to call %.80q, which an array of numbers does not need: take the publisher's file", g)
		}
	}
	return p.Value, err
}

// pickledArray returns the array that the recorded calls of numpy would create.
func pickledArray(v any) (array, error) {
	call, is := v.(*pickle.Call)
	if !is {
		return array{}, pickle.ErrDamaged
	}
	var shape, kind, content any
	fortran := false
	switch state, _ := call.State.(pickle.Tuple); {
	case numpyFunctions[call.Function] == "_reconstruct" && len(state) == 5:
		shape, kind, content = state[1], state[2], state[4]
		fortran, _ = state[3].(bool)
	case numpyFunctions[call.Function] == "_frombuffer" && len(call.Args) == 4:
		content, kind, shape = call.Args[0], call.Args[1], call.Args[2]
		fortran = call.Args[3] == "F"
	default:
		return array{}, pickle.ErrDamaged
	}
	b, isBytes := pickle.Bytes(content)
	sides, isTuple := shape.(pickle.Tuple)
	descr, isType := pickledType(kind)
	if !isBytes || !isTuple || !isType {
		return array{}, pickle.ErrDamaged
	}
	a := array{kind: descr, fortran: fortran, data: io.NewSectionReader(bytes.NewReader(b), 0, int64(len(b)))}
	for _, side := range sides {
		n, is := side.(int)
		if !is {
			return array{}, pickle.ErrDamaged
		}
		a.shape = append(a.shape, n)
	}
	return a, a.check()
}

// pickledType returns numpy's name of a type, such as <i8.
func pickledType(v any) (string, bool) {
	call, is := v.(*pickle.Call)
	if !is || numpyFunctions[call.Function] != "dtype" || len(call.Args) == 0 {
		return "", false
	}
	name, is := pickle.Text(call.Args[0])
	order := "|"
	if state, isTuple := call.State.(pickle.Tuple); isTuple && len(state) > 1 {
		order, _ = pickle.Text(state[1])
	}
	return order + name, is
}
