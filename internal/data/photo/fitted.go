package photo

import (
	"encoding/binary"
	"fmt"
	"slices"

	"convoy/internal/data/codec"
	"convoy/internal/data/resize"
)

// A held-out photo may be stored twice: reduced like a training photo, and fitted to a network's input
// from its original pixels. Evaluations read the fitted photo. All else reads the reduced one, so
// duplicates are found across splits, and a photo can move to another split.
//
// The pair is the byte 'F', the length of the reduced photo in four big-endian bytes, that photo, and the
// fitted one in the lossless form.
const (
	pairMark = 'F'
	pairHead = 5
)

// EncodeFitted stores a fitted photo without loss.
func EncodeFitted(m resize.Planes) []byte { return codec.Lossless(m) }

// Join returns the stored photo that has both forms. fitted may be empty.
func Join(reduced, fitted []byte) []byte {
	if len(fitted) == 0 {
		return reduced
	}
	return slices.Concat(binary.BigEndian.AppendUint32([]byte{pairMark}, uint32(len(reduced))), reduced, fitted)
}

// JoinedSize returns the length of Join's result for parts of these lengths.
func JoinedSize(reduced, fitted int) int {
	if fitted == 0 {
		return reduced
	}
	return pairHead + reduced + fitted
}

// Parts is the inverse of Join. A pair with a wrong length counts as a reduced photo, which no decoder accepts.
func Parts(stored []byte) (reduced, fitted []byte) {
	if len(stored) < pairHead || stored[0] != pairMark {
		return stored, nil
	}
	n, both := int64(binary.BigEndian.Uint32(stored[1:])), stored[pairHead:]
	if n >= int64(len(both)) {
		return stored, nil
	}
	return both[:n], both[n:]
}

// CheckFitted returns an error if a stored photo has a fitted form of another shape.
func CheckFitted(stored []byte, channels, height, width int) error {
	_, fitted := Parts(stored)
	if fitted == nil {
		return nil
	}
	c, h, w, err := codec.Shape(fitted)
	if err == nil && (c != channels || h != height || w != width) {
		err = fmt.Errorf("it is fitted to %d×%d×%d values, and its set to %d×%d×%d", c, h, w, channels, height, width)
	}
	return err
}
