package data

import (
	"errors"
	"fmt"
	"io"
	"slices"

	"convoy/internal/pickle"
)

// records reads a file of CIFAR's Python version: a pickled dictionary with the
// pixels, in the binary version's order, and lists of labels. It returns
// records of the binary version, so that both versions give the same set.
func (f cifarForm) records(r io.Reader) ([]byte, error) {
	b, err := io.ReadAll(io.LimitReader(r, maxCIFARBytes+1))
	if err != nil {
		return nil, err
	}
	if len(b) > maxCIFARBytes {
		return nil, fmt.Errorf("has more than %d bytes: fetch it again", maxCIFARBytes)
	}
	value, err := unpickle(b)
	if err != nil {
		return nil, err
	}
	dict, is := value.(*pickle.Dict)
	if !is {
		return nil, errors.New("holds no dictionary: take the publisher's file")
	}
	content, found := dict.Get("data")
	if !found {
		return nil, errors.New("has no data: take the publisher's file")
	}
	images, err := pickledArray(content)
	if err != nil {
		return nil, err
	}
	pixels, err := images.bytes()
	if err != nil {
		return nil, err
	}
	n := len(pixels) / cifarImage
	if n == 0 || len(pixels) != n*cifarImage || !slices.Equal(images.shape, []int{n, cifarImage}) {
		return nil, fmt.Errorf("holds an array of %v: want pictures of %d bytes", images.shape, cifarImage)
	}
	records := make([]byte, n*f.record())
	for k, key := range f.keys {
		labels, err := pickledLabels(dict, key, n)
		if err != nil {
			return nil, err
		}
		for i, label := range labels {
			records[i*f.record()+k] = byte(min(uint(label), 0xff)) // 255 is out of range in every set, so check rejects it
		}
	}
	for i := range n {
		copy(records[i*f.record()+len(f.keys):], pixels[i*cifarImage:(i+1)*cifarImage])
	}
	return records, f.check(records)
}

// pickledLabels returns the n labels under a key, from a list or an array.
func pickledLabels(dict *pickle.Dict, key string, n int) (labels []int, err error) {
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
		if labels, err = a.numbers(); err != nil {
			return nil, err
		}
	}
	if len(labels) != n {
		return nil, fmt.Errorf("has %d pictures and %d %s: fetch it again", n, len(labels), key)
	}
	return labels, nil
}
