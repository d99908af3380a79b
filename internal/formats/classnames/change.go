package classnames

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"convoy/internal/lists"
)

// Classes are the outputs of a network, or the classes of a data set.
type Classes struct {
	Count int
	Names []string // nil if they have only numbers
}

func (c Classes) namesOrNumbers() []string {
	if len(c.Names) == c.Count {
		return c.Names
	}
	numbers := make([]string, c.Count)
	for i := range numbers {
		numbers[i] = strconv.Itoa(i)
	}
	return numbers
}

// Change says how the classes of a data set differ from the outputs of a trained network.
type Change struct {
	// Rows has for each class the output of the same name, or Unknown.
	Rows     []int32
	was, now []string
}

// Compare matches classes with outputs. If either side has only numbers, these count as names only if
// all of them match: otherwise they agree by chance.
func Compare(outputs, classes Classes) Change {
	c := Change{was: outputs.namesOrNumbers(), now: classes.namesOrNumbers()}
	c.Rows = List{Names: c.was}.Match(c.now)
	numbered := outputs.Names == nil || classes.Names == nil
	allMatch := outputs.Count == classes.Count && !slices.Contains(c.Rows, Unknown)
	if numbered && !allMatch {
		c.Rows = slices.Repeat([]int32{Unknown}, classes.Count)
	}
	return c
}

// InPlace reports whether class k can keep output k: their number is the same, and no name has moved.
// A class may have another name.
func (c Change) InPlace() bool {
	for class, row := range c.Rows {
		if row != Unknown && int(row) != class {
			return false
		}
	}
	return len(c.was) == len(c.now)
}

// Kept returns the number of classes that have an output of their name.
func (c Change) Kept() (n int) {
	for _, row := range c.Rows {
		if row != Unknown {
			n++
		}
	}
	return n
}

// shown is the number of names in a list for people.
const shown = 6

// Renamed lists the outputs whose names change in place, "" if there are none.
func (c Change) Renamed() string {
	var pairs []string
	for class, row := range c.Rows {
		if row == Unknown && c.was[class] != c.now[class] {
			pairs = append(pairs, fmt.Sprintf("%.40q → %.40q", c.was[class], c.now[class]))
		}
	}
	return lists.First(pairs, shown)
}

// Drops reports whether an output has lost its class.
func (c Change) Drops() bool { return c.Kept() < len(c.was) }

// String lists the classes that have moved, are new, or are gone.
func (c Change) String() string {
	var moved, fresh, gone, parts []string
	used := make([]bool, len(c.was))
	for class, row := range c.Rows {
		if row == Unknown {
			fresh = append(fresh, c.now[class])
			continue
		}
		used[row] = true
		if int(row) != class {
			moved = append(moved, c.now[class])
		}
	}
	for output, name := range c.was {
		if !used[output] {
			gone = append(gone, name)
		}
	}
	add := func(what string, names []string) {
		if len(names) > 0 {
			parts = append(parts, what+": "+lists.First(lists.Map(names, func(name string) string { return fmt.Sprintf("%.40q", name) }), shown))
		}
	}
	add("moved", moved)
	add("new", fresh)
	add("gone", gone)
	return strings.Join(parts, "; ")
}
