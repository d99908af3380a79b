package formats

import (
	"bufio"
	"compress/gzip"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"strings"
)

// The IDX format is described on the MNIST page (LeCun, Cortes and Burges,
// 1998): two zero bytes, the element type (8 for uint8), the number of
// dimensions, each dimension as a big-endian uint32, then the elements.
const (
	idxLabels = 0x00000801 // uint8, one dimension
	idxImages = 0x00000803 // uint8, three dimensions: image, row, column
)

// These are the limits for what an IDX header may announce.
const (
	maxIDXExamples = 1 << 24
	maxIDXSide     = 1 << 11 // pixels
)

// maxFileBytes limits what the header of an IDX file or an array may announce.
const maxFileBytes = 1 << 40

// unpacked decompresses r if it is packed with gzip, even twice. It ignores the
// file's name, since browsers pack or unpack files without renaming them.
func unpacked(r io.Reader) (io.Reader, error) {
	const most = 2 // a packed file that a server packed again
	for range most {
		buffered := bufio.NewReaderSize(r, 1<<16)
		r = buffered
		if start, err := buffered.Peek(2); err != nil || string(start) != gzipMagic {
			return r, nil // callers reject empty files
		}
		packed, err := gzip.NewReader(buffered)
		if err != nil {
			return nil, err
		}
		r = packed
	}
	return r, nil
}

// isPacked reports whether a file is packed with gzip.
func isPacked(file io.ReaderAt) bool {
	start := make([]byte, 2)
	_, err := file.ReadAt(start, 0)
	return err == nil && string(start) == gzipMagic
}

const gzipMagic = "\x1f\x8b"

// readIDX reads an IDX file with the given magic number. A packed file's
// elements go to b.
func readIDX(file *io.SectionReader, magic uint32, b *bulk) (dims []int, elements *io.SectionReader, err error) {
	r, err := unpacked(file)
	if err != nil {
		return nil, nil, idxReadError(err)
	}
	header := make([]byte, 4+4*int(magic&0xff))
	if n, err := io.ReadFull(r, header); err == io.EOF || err == io.ErrUnexpectedEOF {
		return nil, nil, fmt.Errorf("truncated: the header has %d of %d bytes, fetch the file again", n, len(header))
	} else if err != nil {
		return nil, nil, idxReadError(err)
	}
	if got := binary.BigEndian.Uint32(header); got != magic {
		hint := "is it the right file?"
		switch {
		case got == idxImages:
			hint = "this is a file of images, labels belong here"
		case got == idxLabels:
			hint = "this is a file of labels, images belong here"
		}
		return nil, nil, fmt.Errorf("begins with %#08x instead of IDX's %#08x: %s", got, magic, hint)
	}
	dims, want, err := idxDims(header[4:])
	if err != nil {
		return nil, nil, err
	}
	elements = rest(file, int64(len(header)))
	if isPacked(file) {
		if elements, err = b.keep(io.LimitReader(r, int64(want)+1)); err != nil {
			return nil, nil, idxReadError(err)
		}
	}
	switch {
	case elements.Size() < int64(want):
		return nil, nil, fmt.Errorf("truncated: %d of %d bytes follow the header, fetch the file again", elements.Size(), want)
	case elements.Size() > int64(want):
		return nil, nil, fmt.Errorf("bytes follow the %d that its header announces: the file is damaged, fetch it again", want)
	}
	return dims, elements, nil
}

// idxReadError explains an error from the file or from gzip.
func idxReadError(err error) error {
	if errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, io.EOF) {
		return errors.New("truncated: the gzip stream ends early, fetch the file again")
	}
	return fmt.Errorf("%w: fetch the file again", err)
}

// idxDims reads a header's dimensions and returns them with their product.
func idxDims(header []byte) (dims []int, product int, err error) {
	product = 1
	for at := 0; at < len(header); at += 4 {
		d, limit := binary.BigEndian.Uint32(header[at:]), uint32(maxIDXSide)
		if at == 0 {
			limit = maxIDXExamples
		}
		switch {
		case d == 0 && at == 0:
			return nil, 0, errors.New("holds no examples: fetch the file again")
		case d == 0 || d > limit:
			return nil, 0, fmt.Errorf("dimension %d of its header is %d, want 1 to %d: the file is damaged, fetch it again", at/4, d, limit)
		}
		dims = append(dims, int(d))
		product *= int(d) // at most 2^46
	}
	if product > maxFileBytes {
		return nil, 0, fmt.Errorf("its header announces %d bytes, at most %d are read: use a smaller set", product, int64(maxFileBytes))
	}
	return dims, product, nil
}

// emnist describes one of EMNIST's sets (Cohen, Afshar, Tapson and van Schaik,
// 2017). The files have MNIST's form, but images are transposed, and letters
// are numbered from 1.
type emnist struct {
	classes string // one character for each class
	first   int    // the label of the first class
}

const digitsAndLetters = "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZ"

// merged holds the classes of the sets that merge letters whose two cases look
// alike.
const merged = digitsAndLetters + "abdefghnqrt"

var emnistSets = map[string]emnist{
	"balanced": {classes: merged},
	"byclass":  {classes: digitsAndLetters + "abcdefghijklmnopqrstuvwxyz"},
	"bymerge":  {classes: merged},
	"digits":   {classes: "0123456789"},
	"letters":  {classes: "ABCDEFGHIJKLMNOPQRSTUVWXYZ", first: 1},
	"mnist":    {classes: "0123456789"},
}

// emnistOf returns the set with this name in its files' names. Other sets in IDX
// files have the labels of MNIST.
func emnistOf(name string) (e emnist, found bool) {
	_, which, _ := strings.Cut(name, "emnist-")
	if e, found = emnistSets[which]; !found {
		e = emnistSets["mnist"]
	}
	return e, found
}
