package data

import (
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
func (f cifarForm) unpickled(file *io.SectionReader, b *bulk) (held, error) {
	if err := host.Afford("a pickle is read whole, and this one", pickleCopies*file.Size(), "take the set's binary version"); err != nil {
		return held{}, err
	}
	content := make([]byte, file.Size())
	if _, err := io.ReadFull(file, content); err != nil {
		return held{}, err
	}
	value, err := unpickle(content)
	if err != nil {
		return held{}, err
	}
	dict, is := value.(*pickle.Dict)
	if !is {
		return held{}, errors.New("holds no dictionary: take the publisher's file")
	}
	pixels, err := pickledPixels(dict, b)
	if err != nil {
		return held{}, err
	}
	h := held{rows{from: pixels, width: cifarImage}, make([]uint16, pixels.Size()/cifarImage)}
	for k, key := range f.keys {
		labels, err := pickledLabels(dict, key, h.Len(), b)
		if err != nil {
			return held{}, err
		}
		for i, label := range labels {
			if err := f.take(h, i, k, label); err != nil {
				return held{}, err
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
				return nil, fmt.Errorf("its %s are no numbers: take the publisher's file", key)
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
