package formats

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"

	"convoy/internal/formats/pickle"
	"convoy/internal/system/host"
)

// pickleCopies is how often a pickle's bytes are in memory while it is read:
// protocol 2 of Python 3 stores them as text, which is copied and converted.
const pickleCopies = 3

// unpickled reads a file of CIFAR's Python version: a pickled dictionary with
// the pixels, in the binary version's order, and lists of labels. The pixels go
// to b.
func (f cifarForm) unpickled(file *io.SectionReader, b *bulk) (Examples, error) {
	if err := host.Afford("a pickle is read whole, and this one", pickleCopies*file.Size(), "take the set's binary version"); err != nil {
		return Examples{}, err
	}
	content := make([]byte, file.Size())
	if _, err := io.ReadFull(file, content); err != nil {
		return Examples{}, err
	}
	value, err := unpickle(content)
	if err != nil {
		return Examples{}, err
	}
	dict, is := value.(*pickle.Dict)
	if !is {
		return Examples{}, errors.New("holds no dictionary: take the publisher's file")
	}
	pixels, err := pickledPixels(dict, b)
	if err != nil {
		return Examples{}, err
	}
	h := Examples{make([]uint16, pixels.Size()/cifarImage), rows{from: pixels, width: cifarImage}.image}
	for k, key := range f.keys {
		labels, err := pickledLabels(dict, key, h.Len(), b)
		if err != nil {
			return Examples{}, err
		}
		for i, label := range labels {
			if err := f.take(h, i, k, label); err != nil {
				return Examples{}, err
			}
		}
	}
	return h, nil
}

// pickledPixels copies the dictionary's pixels to b, so that the pickle need not
// stay in memory.
func pickledPixels(dict *pickle.Dict, b *bulk) (*io.SectionReader, error) {
	content, found := dict.Get("data")
	if !found {
		return nil, errors.New("has no data: take the publisher's file")
	}
	images, err := pickledArray(content)
	if err != nil {
		return nil, err
	}
	pixels, err := images.bytes(b)
	if err != nil {
		return nil, err
	}
	if n := int(pixels.Size() / cifarImage); n == 0 || !slices.Equal(images.shape, []int{n, cifarImage}) {
		return nil, fmt.Errorf("holds an array of %v: want pictures of %d bytes", images.shape, cifarImage)
	}
	if pixels == images.data {
		return b.keep(pixels)
	}
	return pixels, nil
}

// pickledLabels returns the n labels under a key, from a list or an array.
func pickledLabels(dict *pickle.Dict, key string, n int, b *bulk) (labels []int, err error) {
	value, found := dict.Get(key)
	if !found {
		return nil, fmt.Errorf("has no %s: take the publisher's file", key)
	}
	if list, is := value.(*pickle.List); is {
		for _, v := range list.Items {
			label, is := v.(int)
			if !is {
				return nil, fmt.Errorf("its %s are not numbers: take the publisher's file", key)
			}
			labels = append(labels, label)
		}
	} else {
		a, err := pickledArray(value)
		if err != nil {
			return nil, err
		}
		if labels, err = a.numbers(b); err != nil {
			return nil, err
		}
	}
	if len(labels) != n {
		return nil, fmt.Errorf("has %d pictures and %d %s: fetch it again", n, len(labels), key)
	}
	return labels, nil
}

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
