package target

import (
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"unicode"
)

// ParseCells reads the cells of one column as people type numbers: with a decimal point or comma, an
// exponent, thousands separators, or a per cent sign, which does not change the value. Only cells such as
// 1,234 and 1.234 have two meanings, and the other cells decide between them. commasLikely means that the
// file comes from a country with decimal commas.
//
// An error is about the cell with the index at. It follows that cell in a sentence, and ends with a remedy.
func ParseCells(cells []string, commasLikely bool) (values []float64, at int, err error) {
	numerals, column := make([]numeral, len(cells)), notation{commasLikely: commasLikely}
	for i, cell := range cells {
		if numerals[i], err = parseNumeral(cell); err != nil {
			return nil, i, err
		}
		column.add(numerals[i])
	}
	values = make([]float64, len(cells))
	for i, n := range numerals {
		if usual := 2*column.percentages > len(cells); n.percent != usual {
			return nil, i, fmt.Errorf("but %d of the %d cells have a per cent sign: write it in all cells or in none", column.percentages, len(cells))
		}
		if values[i], err = column.value(n); err != nil {
			return nil, i, err
		}
	}
	return values, 0, nil
}

// A mark is an index into marks. One of them is a column's decimal mark, and the other may separate thousands.
type mark int

const (
	point mark = iota
	comma
	marks = ".,"
)

func (m mark) other() mark { return 1 - m }

// A numeral is a cell, as it reads with each decimal mark.
type numeral struct {
	text    string
	values  [2]float64
	valid   [2]bool
	percent bool
}

func (n numeral) has(m mark) bool { return strings.IndexByte(n.text, marks[m]) >= 0 }

func parseNumeral(cell string) (n numeral, _ error) {
	n.text, n.percent = strings.CutSuffix(strings.TrimSpace(strings.Map(plainSign, cell)), "%")
	n.text = strings.TrimSpace(n.text)
	for m := point; m <= comma; m++ {
		n.values[m], n.valid[m] = parseWith(m, n.text)
		if math.Abs(n.values[m]) > MaxNumber {
			return n, fmt.Errorf("which is beyond ±%g: correct it, or use a larger unit", MaxNumber)
		}
	}
	if !n.valid[point] && !n.valid[comma] {
		return n, whyNoNumber(n.text)
	}
	return n, nil
}

// plainSign replaces typographic signs by those of ASCII.
func plainSign(r rune) rune {
	switch {
	case r == '−' || r == '–':
		return '-'
	case r == '’':
		return '\''
	case unicode.Is(unicode.Zs, r):
		return ' '
	}
	return r
}

const digits = "0123456789"

func onlyDigits(s string) bool { return strings.Trim(s, digits) == "" }

func cutSign(s string) (sign, rest string) {
	if strings.HasPrefix(s, "-") || strings.HasPrefix(s, "+") {
		return s[:1], s[1:]
	}
	return "", s
}

// parseWith reads a number with one decimal mark. Too large a number is an infinity.
func parseWith(decimal mark, text string) (value float64, valid bool) {
	sign, text := cutSign(text)
	mantissa, power, scientific := strings.Cut(strings.ToLower(text), "e")
	whole, fraction, _ := strings.Cut(mantissa, marks[decimal:decimal+1])
	if !scientific {
		whole, power = ungrouped(whole), "0"
	}
	if _, size := cutSign(power); !onlyDigits(whole) || !onlyDigits(fraction) || !onlyDigits(size) {
		return 0, false
	}
	value, err := strconv.ParseFloat(sign+whole+"."+fraction+"e"+power, 64)
	return value, !errors.Is(err, strconv.ErrSyntax)
}

// ungrouped removes the thousands separators of a whole number, if they are all in their places.
func ungrouped(whole string) string {
	first := strings.IndexAny(whole, marks+" '")
	if first < 1 || first > 3 || whole[0] == '0' {
		return whole
	}
	groups := strings.Split(whole, whole[first:first+1])
	for _, group := range groups[1:] {
		if len(group) != 3 {
			return whole
		}
	}
	return strings.Join(groups, "")
}

func whyNoNumber(text string) error {
	const orSkip = ", or empty the cell and add `--blank skip`"
	_, unsigned := cutSign(text)
	value, err := strconv.ParseFloat(text, 64)
	unit := strings.TrimLeft(unsigned, digits+marks+" ")
	switch {
	case unsigned == "∞" || err == nil && math.IsInf(value, 0):
		return errors.New("which is not finite: write a finite number" + orSkip)
	case strings.ContainsAny(text, "<>≤≥") || unit == "+":
		return errors.New("which is a limit, not a value: write your best estimate" + orSkip)
	case unit != unsigned && strings.ContainsFunc(unit, unicode.IsLetter) && !strings.ContainsAny(unit, digits):
		return errors.New("which has a unit or a remark: write only the number, in one unit for the whole column")
	}
	return errors.New("which is not one number: write one such as 12.5" + orSkip)
}

// notation is what the cells of a column show about its marks.
type notation struct {
	decimal      [2]bool // a cell needs this decimal mark
	groups       [2]bool // a cell needs this mark between thousands
	integers     bool    // a cell has no mark
	padded       bool    // a cell with two meanings ends in 0
	percentages  int
	commasLikely bool
}

func (c *notation) add(n numeral) {
	if n.percent {
		c.percentages++
	}
	for m := point; m <= comma; m++ {
		if !n.valid[m.other()] {
			c.decimal[m] = true
			c.groups[m.other()] = c.groups[m.other()] || n.has(m.other())
			return
		}
	}
	if n.values[point] == n.values[comma] {
		c.integers = true
	} else if strings.HasSuffix(n.text, "0") {
		c.padded = true
	}
}

// value chooses a numeral's meaning. A mark separates thousands only if another cell proves that, because
// 1,234 among decimal points may also be a slip.
func (c notation) value(n numeral) (float64, error) {
	if !n.valid[point] {
		return n.values[comma], nil
	} else if !n.valid[comma] || n.values[point] == n.values[comma] {
		return n.values[point], nil
	}
	m := point
	if n.has(comma) {
		m = comma
	}
	likeThousands := c.integers && c.padded // a program that writes 1.250 for 1.25 also writes 980.000
	usual := m == point && !c.commasLikely && !likeThousands
	switch mayBeDecimal := c.decimal[m] || usual; {
	case mayBeDecimal && !c.decimal[m.other()]:
		return n.values[m], nil
	case c.groups[m] && !c.decimal[m]:
		return n.values[m.other()], nil
	}
	remedy := fmt.Sprintf("write %s0 if it has decimals", n.text)
	if c.decimal[m.other()] {
		remedy = "use one decimal mark in the whole column"
	}
	return 0, fmt.Errorf("which is ambiguous, and may mean %v or %v: remove thousands separators, or %s", n.values[m.other()], n.values[m], remedy)
}
