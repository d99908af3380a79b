package parquet

import (
	"encoding/binary"
	"errors"
	"math/bits"

	"github.com/parquet-go/parquet-go/format"
)

// padding is the number of values that a writer may add to fill a page's last block.
const padding = 1 << 16

var errRuns = errors.New("a page has more values than it claims")

func bitsOf(level int) int { return bits.Len(uint(level)) }

// checkValues returns an error if a few bytes of a page stand for far more than its n values.
func checkValues(b []byte, encoding format.Encoding, n int64) error {
	switch encoding {
	//lint:ignore SA1019 Files of Parquet 1 use it.
	case format.RLEDictionary, format.PlainDictionary:
		if len(b) > 0 {
			return checkRuns(b[1:], int(b[0]), n)
		}
	case format.RLE: // booleans, after their length
		return checkRuns(b[min(4, len(b)):], 1, n)
	case format.DeltaBinaryPacked, format.DeltaLengthByteArray, format.DeltaByteArray:
		for range 3 { // the sizes of a block, of its parts and of the page
			v, size := binary.Uvarint(b)
			if size < 0 || v > uint64(n+padding) {
				return errRuns
			}
			b = b[size:]
		}
	}
	return nil
}

// checkRuns is checkValues for Parquet's mixture of repeated and packed values of width bits.
func checkRuns(b []byte, width int, n int64) error {
	for left := uint64(n + padding); len(b) > 0; {
		head, size := binary.Uvarint(b)
		count, length := head>>1, uint64(width+7)/8
		if size <= 0 || count > left {
			return errRuns
		}
		if head&1 == 1 {
			count, length = 8*count, count*uint64(width)
		} else if count == 0 {
			length = 0
		}
		if count > left {
			return errRuns
		}
		left, b = left-count, b[min(uint64(size)+length, uint64(len(b))):]
	}
	return nil
}
