package parquet

import (
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"math/big"
	"strconv"

	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/format"

	"convoy/internal/data/sheet"
	"convoy/internal/lists"
	"convoy/internal/numeric/floats"
)

// exactOf returns sheet.Column.Exact for the integers that stand for something else, or nil.
func exactOf(leaf *parquet.Column) func(int32, string) string {
	switch t := logicalType(leaf).(type) {
	case *format.DateType, *format.TimeType, *format.TimestampType:
		return func(_ int32, cell string) string { return sheet.Date(cell) }
	case *format.DecimalType:
		return func(_ int32, cell string) string { return fmt.Sprintf("%se%d", cell, -t.Scale) }
	case *format.IntType:
		return func(_ int32, cell string) string {
			n, err := strconv.ParseInt(cell, 10, 64)
			if err != nil || t.IsSigned {
				return cell
			}
			return strconv.FormatUint(uint64(n)&(1<<uint8(t.BitWidth)-1), 10)
		}
	}
	return nil
}

func logicalType(leaf *parquet.Column) format.LogicalTypeValue {
	if leaf.Type().Kind() == parquet.Int96 { // as Spark writes times
		return &format.TimestampType{}
	} else if t := leaf.Type().LogicalType(); t != nil {
		return t.Value
	}
	return nil
}

// hasLongDecimals reports whether a column's bytes are decimals, as PyArrow writes them.
func hasLongDecimals(leaf *parquet.Column) bool {
	const maxBytes = 32
	t := leaf.Type()
	_, decimal := logicalType(leaf).(*format.DecimalType)
	return t.Kind() == parquet.FixedLenByteArray && t.Length() <= maxBytes && decimal
}

// numberReader returns the function that gives the text of a value, if a column stores numbers or UUIDs as
// bytes. It returns nil for all other columns.
func (f file) numberReader(leaf *parquet.Column) func(stored []byte) string {
	_, isUUID := logicalType(leaf).(*format.UUIDType)
	switch {
	case isUUID:
		return hex.EncodeToString
	case f.hasFloat16(leaf):
		return float16Text
	case hasLongDecimals(leaf):
		return digitsOf
	}
	return nil
}

// hasFloat16 reads the column's annotation from the file's schema, because the library's types leave it out.
func (f file) hasFloat16(leaf *parquet.Column) bool {
	if t := leaf.Type(); t.Kind() != parquet.FixedLenByteArray || t.Length() != 2 {
		return false
	}
	leaves := lists.Where(f.Metadata().Schema, func(e format.SchemaElement) bool { return e.Type.Valid })
	_, annotated := leaves[leaf.Index()].LogicalType.Value.(*format.Float16Type)
	return annotated
}

// float16Text returns the exact value of a FLOAT16, which is little-endian.
func float16Text(b []byte) string {
	return strconv.FormatFloat(float64(floats.FromFloat16(binary.LittleEndian.Uint16(b))), 'f', -1, 64)
}

// digitsOf returns the integer that big-endian bytes hold in two's complement.
func digitsOf(b []byte) string {
	n := new(big.Int).SetBytes(b)
	if bits := 8 * len(b); bits > 0 && n.BitLen() == bits {
		n.Sub(n, new(big.Int).Lsh(big.NewInt(1), uint(bits)))
	}
	return n.String()
}
