package pickle

import (
	"bytes"
	"errors"
	"math/big"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// maxDigits bounds an integer in decimal, as Python does: converting it takes quadratic time.
const maxDigits = 4300

func (u *unpickler) line() string {
	at := bytes.IndexByte(u.b, '\n')
	if at < 0 {
		panic(ErrDamaged)
	}
	return string(u.take(at + 1)[:at])
}

// literal reads the value of an instruction whose operand is a line of text. These instructions
// belong to protocol 0, but also occur in later protocols: Python 2 uses them for 64-bit integers.
func (u *unpickler) literal(op byte) any {
	switch line := u.line(); op {
	case 'I', 'L':
		if line == "00" || line == "01" {
			return line == "01"
		}
		return decimal(strings.TrimSuffix(line, "L"))
	case 'F':
		x, err := strconv.ParseFloat(line, 64)
		if err != nil && !errors.Is(err, strconv.ErrRange) {
			panic(ErrDamaged)
		}
		return x
	case 'S':
		return unquoted(line)
	default:
		return rawUnicode(line)
	}
}

func decimal(digits string) any {
	if len(digits) > maxDigits {
		panic(ErrDamaged)
	}
	n, ok := new(big.Int).SetString(digits, 10)
	switch {
	case !ok:
		panic(ErrDamaged)
	case n.IsInt64():
		return int(n.Int64())
	}
	b := make(Long, n.BitLen()/8+1)
	n.Mod(n, new(big.Int).Lsh(big.NewInt(1), uint(8*len(b)))).FillBytes(b) // two's complement
	slices.Reverse(b)
	return b
}

// unquoted decodes the repr of a string of Python 2.
func unquoted(line string) []byte {
	if len(line) < 2 || line[0] != line[len(line)-1] || line[0] != '\'' && line[0] != '"' {
		panic(ErrDamaged)
	}
	b := []byte{}
	for rest := line[1 : len(line)-1]; rest != ""; {
		char, _, tail, err := strconv.UnquoteChar(rest, line[0])
		if err != nil || char > 0xff {
			panic(ErrDamaged)
		}
		b, rest = append(b, byte(char)), tail
	}
	return b
}

var unicodeEscape = regexp.MustCompile(`\\u[[:xdigit:]]{4}|\\U[[:xdigit:]]{8}`)

// rawUnicode decodes Latin-1 with \u and \U, Python's raw-unicode-escape.
func rawUnicode(line string) string {
	var text strings.Builder
	for _, b := range []byte(line) {
		text.WriteRune(rune(b))
	}
	return unicodeEscape.ReplaceAllStringFunc(text.String(), func(escape string) string {
		code, _ := strconv.ParseInt(escape[2:], 16, 32) // too large a code becomes U+FFFD
		return string(rune(code))
	})
}
