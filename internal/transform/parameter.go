package transform

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"convoy/internal/lists"
)

// A Parameter is a key of a step.
type Parameter struct {
	Name    string
	Default string // a value, required or none
	Meaning string
	form
}

// These defaults are not values.
const (
	required = "required"
	none     = "none"
)

// A form is the syntax of a parameter, with the field that it sets.
type form struct {
	Want    string
	Choices []string                                    // the valid words, or nil if the value is not one word out of a list
	set     func(s *Step, words []string) (text string) // returns the canonical text, or "" if the words are invalid
}

// read sets the parameter, and returns its canonical text unless that is the default's. value may be nil.
func (p Parameter) read(s *Step, path string, value any) (string, error) {
	initial := p.set(s, scalars.FindAllString(p.Default, -1))
	switch {
	case value == nil && p.Default == required:
		return "", fmt.Errorf("%s is missing: want %s", path, p.Want)
	case value == nil:
		return "", nil
	}
	items, isList := value.([]any)
	if !isList {
		items = []any{value}
	}
	words := lists.Map(items, func(item any) string { return fmt.Sprint(item) })
	switch text := p.set(s, words); text {
	case "":
		return "", fmt.Errorf("%s is %.40q: want %s", path, strings.Join(words, ", "), p.Want)
	case initial:
		return "", nil
	default:
		return text, nil
	}
}

func oneOf(set func(*Step, string), all ...string) form {
	last := len(all) - 1
	return form{strings.Join(all[:last], ", ") + " or " + all[last], all, func(s *Step, words []string) string {
		if len(words) != 1 || !slices.Contains(all, words[0]) {
			return ""
		}
		set(s, words[0])
		return words[0]
	}}
}

func truth(field func(*Step) *bool) form {
	return oneOf(func(s *Step, word string) { *field(s) = word == "true" }, "true", "false")
}

// bounds are the valid values of each number of a parameter.
type bounds struct {
	low, high float64
	whole     bool
}

func reals(low, high float64) bounds  { return bounds{low, high, false} }
func wholes(low, high float64) bounds { return bounds{low, high, true} }

// numbers is the form of a number or a list. others describes the valid lists. set gets at least one
// number, and returns the numbers to write, or nil if they are invalid.
func (b bounds) numbers(others string, set func(s *Step, v []float64) []float64) form {
	noun := "number"
	if b.whole {
		noun = "whole number"
	}
	return form{fmt.Sprintf("a %s from %v to %v%s", noun, b.low, b.high, others), nil, func(s *Step, words []string) string {
		v := lists.Map(words, number)
		if len(v) == 0 || slices.ContainsFunc(v, b.exclude) {
			return ""
		}
		switch v = set(s, v); {
		case v == nil || slices.ContainsFunc(v, b.exclude):
			return ""
		case len(v) == 1:
			return decimal(v[0])
		}
		return bracketed(lists.Map(v, decimal))
	}}
}

func (b bounds) exclude(v float64) bool {
	fractional := b.whole && v != math.Trunc(v)
	return math.IsNaN(v) || v < b.low || v > b.high || fractional
}

// number returns NaN for a word that is not a number.
func number(word string) float64 {
	v, err := strconv.ParseFloat(word, 64)
	if err != nil {
		return math.NaN()
	}
	return rounded(v)
}

// rounded keeps nine decimals, so that 1 − 0.7 is written as 0.3. It never returns −0.
func rounded(v float64) float64 {
	if v = math.Round(v*1e9) / 1e9; v == 0 {
		return 0
	}
	return v
}

func decimal(v float64) string { return strconv.FormatFloat(v, 'f', -1, 64) }

// shortest returns one number in place of several equal ones.
func shortest(v []float64) []float64 {
	if slices.Min(v) == slices.Max(v) {
		return v[:1]
	}
	return v
}

func single[T int | float64](b bounds, field func(*Step) *T) form {
	return b.numbers("", func(s *Step, v []float64) []float64 {
		if len(v) != 1 {
			return nil
		}
		*field(s) = T(v[0])
		return v
	})
}

// pair is the form of two numbers, for which one may stand.
func (b bounds) pair(names string, set func(s *Step, first, second float64)) form {
	return b.numbers(", or "+names, func(s *Step, v []float64) []float64 {
		if len(v) > 2 {
			return nil
		}
		set(s, v[0], v[len(v)-1])
		return shortest(v)
	})
}

// span is the form of a Range in which one number is a fixed value.
func (b bounds) span(field func(*Step) *Range) form {
	return b.numbers(", or [LOW, HIGH]", func(s *Step, v []float64) []float64 {
		if len(v) > 2 || !slices.IsSorted(v) {
			return nil
		}
		*field(s) = Range{v[0], v[len(v)-1]}
		return shortest(v)
	})
}

// around is the form of a Range in which one number is the largest distance from a centre.
func (b bounds) around(centre float64, field func(*Step) *Range) form {
	f := b.numbers("", func(s *Step, v []float64) []float64 {
		if len(v) == 1 {
			v = []float64{rounded(max(centre-v[0], b.low)), rounded(centre + v[0])}
		}
		if len(v) > 2 || !slices.IsSorted(v) {
			return nil
		}
		*field(s) = Range(v)
		return v
	})
	f.Want = fmt.Sprintf("[LOW, HIGH] from %v to %v, or the largest distance from %v", b.low, b.high, centre)
	return f
}

func (b bounds) perChannel(field func(*Step) *[]float64) form {
	return b.numbers(", or one for each channel", func(s *Step, v []float64) []float64 {
		*field(s) = shortest(v)
		return *field(s)
	})
}

func setResize(s *Step, v []float64) []float64 {
	if len(v) > 2 {
		return nil
	}
	s.Height, s.Width, s.Shorter = int(v[0]), int(v[len(v)-1]), len(v) == 1
	return v
}

func setPadding(s *Step, v []float64) []float64 {
	if len(s.Padding)%len(v) != 0 {
		return nil
	}
	v = slices.Repeat(v, len(s.Padding)/len(v))
	for i, side := range v {
		s.Padding[i] = int(side)
	}
	return shortest(v)
}

func setWeights(s *Step, v []float64) []float64 {
	s.Weights = v
	return v
}
