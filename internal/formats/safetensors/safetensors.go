// Package safetensors reads and writes the header of a safetensors file.
package safetensors

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
)

// A safetensors file is the header's length (8 bytes, little-endian), the header
// (a JSON object, padded with spaces), and the tensors' bytes without gaps.
// https://github.com/huggingface/safetensors, "Format".
const (
	LengthSize  = 8
	headerAlign = 8       // bytes
	MaxHeader   = 1 << 24 // bytes; some 100,000 tensors
	maxFile     = 1 << 56 // bytes; more than any disk has
	MaxDims     = 8
	MetadataKey = "__metadata__"
)

// Entry is one tensor of a header. Offsets count from the end of the header.
type Entry struct {
	Name  string
	DType string
	Dims  []int
	Low   int64
	High  int64
	Count int // elements
}

// ElementBits is the size of an element of each type that the format has.
var ElementBits = map[string]int64{
	"F4": 4, "F6_E2M3": 6, "F6_E3M2": 6, "F8_E5M2": 8, "F8_E4M3": 8, "F8_E8M0": 8, "F8_E5M2FNUZ": 8, "F8_E4M3FNUZ": 8,
	"BOOL": 8, "U8": 8, "I8": 8, "U16": 16, "I16": 16, "F16": 16, "BF16": 16,
	"U32": 32, "I32": 32, "F32": 32, "U64": 64, "I64": 64, "F64": 64, "C64": 64,
}

// typeName matches the types that later versions of the format may add.
var typeName = regexp.MustCompile(`^(B?F|I|U|C)\d{1,3}(_[A-Z0-9]{1,12}){0,2}$`)

// Header is a whole file but for the tensors' bytes.
type Header struct {
	Meta    map[string]string
	Tensors []Entry // in the order of their offsets
	Start   int64   // where the tensors' bytes begin in the file
	Own     bool    // the text is what Encode makes
}

// Encode returns the file's beginning, header included: metadata in the order
// of its keys, tensors in the order given.
func (h *Header) Encode() ([]byte, error) {
	var b bytes.Buffer
	put := func(v any) error {
		text, err := json.Marshal(v)
		b.Write(text)
		return err
	}
	b.Write(make([]byte, LengthSize))
	b.WriteString(`{"` + MetadataKey + `":`)
	if err := put(h.Meta); err != nil { // maps are encoded in the order of their keys
		return nil, err
	}
	for _, t := range h.Tensors {
		b.WriteByte(',')
		if err := put(t.Name); err != nil {
			return nil, err
		}
		b.WriteByte(':')
		if err := put(description{t.DType, t.Dims, []int64{t.Low, t.High}}); err != nil {
			return nil, err
		}
	}
	b.WriteByte('}')
	for b.Len()%headerAlign != 0 {
		b.WriteByte(' ')
	}
	n := b.Len() - LengthSize
	if n > MaxHeader {
		return nil, fmt.Errorf("a header of %d bytes: at most %d", n, MaxHeader)
	}
	binary.LittleEndian.PutUint64(b.Bytes(), uint64(n))
	return b.Bytes(), nil
}

// description is a tensor's value in the JSON header.
type description struct {
	DType   string  `json:"dtype"`
	Shape   []int   `json:"shape"`
	Offsets []int64 `json:"data_offsets"`
}

// ReadHeader reads the header of a file of size bytes and checks everything that
// can be checked without the tensors: after it, every offset lies in the file,
// and memory in proportion to the file's size is enough to read it.
func ReadHeader(in io.ReaderAt, size int64) (*Header, error) {
	var length [LengthSize]byte
	if size < LengthSize {
		return nil, fmt.Errorf("%d bytes are not a safetensors file", size)
	}
	if _, err := in.ReadAt(length[:], 0); err != nil {
		return nil, err
	}
	n := binary.LittleEndian.Uint64(length[:])
	if n < 2 || n > MaxHeader || int64(n) > size-LengthSize {
		return nil, fmt.Errorf("a header of %d bytes in a file of %d is not a safetensors file", n, size)
	}
	text := make([]byte, n)
	if _, err := in.ReadAt(text, LengthSize); err != nil {
		return nil, err
	}
	h, err := parseHeader(text)
	if err != nil {
		return nil, fmt.Errorf("header: %w", err)
	}
	h.Start = LengthSize + int64(n)
	again, err := h.Encode()
	h.Own = err == nil && bytes.Equal(again[LengthSize:], text)
	end := int64(0)
	for _, t := range h.Tensors {
		if t.Low != end {
			return nil, fmt.Errorf("header: tensor %q begins at byte %d, the one before it ends at %d", t.Name, t.Low, end)
		}
		end = t.High
	}
	if size != h.Start+end {
		return nil, fmt.Errorf("%d bytes of tensors where the header announces %d", size-h.Start, end)
	}
	return h, nil
}

// parseHeader reads the JSON. A name that appears twice is an error, which is why
// the object is not simply decoded into a map.
func parseHeader(text []byte) (*Header, error) {
	d := json.NewDecoder(bytes.NewReader(text))
	d.DisallowUnknownFields()
	if t, err := d.Token(); err != nil || t != json.Delim('{') {
		return nil, errors.New("not a JSON object")
	}
	h := &Header{}
	seen := map[string]bool{}
	for d.More() {
		t, err := d.Token()
		if err != nil {
			return nil, err
		}
		name, ok := t.(string)
		if !ok || seen[name] {
			return nil, fmt.Errorf("name %v appears twice", t)
		}
		seen[name] = true
		if name == MetadataKey {
			if err := d.Decode(&h.Meta); err != nil {
				return nil, fmt.Errorf("metadata: %w", err)
			}
			continue
		}
		var v description
		if err := d.Decode(&v); err != nil {
			return nil, fmt.Errorf("tensor %q: %w", name, err)
		}
		e, err := v.entry(name)
		if err != nil {
			return nil, fmt.Errorf("tensor %q: %w", name, err)
		}
		h.Tensors = append(h.Tensors, e)
	}
	if _, err := d.Token(); err != nil {
		return nil, err
	}
	if _, err := d.Token(); !errors.Is(err, io.EOF) {
		return nil, errors.New("something follows the JSON object")
	}
	slices.SortStableFunc(h.Tensors, func(a, b Entry) int { return cmp.Or(cmp.Compare(a.Low, b.Low), cmp.Compare(a.High, b.High)) })
	return h, nil
}

// entry checks that shape, type and offsets agree.
func (v description) entry(name string) (Entry, error) {
	size, known := ElementBits[v.DType]
	switch {
	case !known && !typeName.MatchString(v.DType):
		return Entry{}, fmt.Errorf("type %q is unknown", v.DType)
	case len(v.Offsets) != 2 || v.Offsets[0] < 0 || v.Offsets[1] < v.Offsets[0] || v.Offsets[1] > maxFile:
		return Entry{}, fmt.Errorf("offsets %v", v.Offsets)
	case len(v.Shape) > MaxDims:
		return Entry{}, fmt.Errorf("%d dimensions: at most %d", len(v.Shape), MaxDims)
	}
	bits := 8 * (v.Offsets[1] - v.Offsets[0])
	n, ok := Elements(v.Shape, bits/max(size, 1))
	if !ok || known && n*size != bits {
		return Entry{}, fmt.Errorf("shape %v of %s in %d bytes", v.Shape, v.DType, bits/8)
	}
	return Entry{name, v.DType, v.Shape, v.Offsets[0], v.Offsets[1], int(n)}, nil
}

// Elements is the product of a shape's sides, if it is at most limit.
func Elements(shape []int, limit int64) (n int64, ok bool) {
	if slices.Contains(shape, 0) {
		return 0, slices.Min(shape) == 0
	}
	n = 1
	for _, d := range shape {
		if d < 1 || int64(d) > limit/n {
			return 0, false
		}
		n *= int64(d)
	}
	return n, true
}
