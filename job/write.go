package job

import (
	"bytes"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"convoy/internal/lists"
)

// A writeRule says how job.yaml has a key. By default it has the key only if the job uses it, so
// that releases which lack the key can read the file.
type writeRule struct {
	written     func(*File) string // the value as YAML
	condition   func(*File) bool   // see when
	grouped     bool               // see withGroup
	wholeGroup  bool               // see writesGroup
	predecessor string             // see after
}

// when writes the key if a condition holds, whatever its value.
func (k key) when(condition func(*File) bool) key {
	k.condition = condition
	return k
}

func always(*File) bool { return true }
func never(*File) bool  { return false }

// withGroup writes the key if the job uses any key of its group.
func (k key) withGroup() key {
	k.grouped = true
	return k
}

// writesGroup writes the key's whole group in one line.
func (k key) writesGroup(text func(*File) string) key {
	k.written, k.wholeGroup = text, true
	return k
}

// after writes the key after another one, and not in the table's order.
func (k key) after(path string) key {
	k.predecessor = path
	return k
}

// escaped applies uncounted to a text key.
func (k key) escaped(most int) key {
	plain := k.written
	k.written = func(f *File) string { return uncounted(plain(f), most) }
	return k
}

// inQuotes writes a text key between quotes even if it needs none.
func (k key) inQuotes() key {
	k.written = func(f *File) string { return strconv.Quote(*k.text(f)) }
	return k
}

// writeOrder returns the keys in the order of job.yaml.
var writeOrder = sync.OnceValue(func() []*key {
	order := slices.DeleteFunc(byGroup(), func(k *key) bool { return k.predecessor != "" })
	for _, k := range byGroup() {
		if k.predecessor != "" {
			order = slices.Insert(order, slices.Index(order, lookup(k.predecessor))+1, k)
		}
	}
	return order
})

func (k *key) isWritten(f *File) bool {
	switch {
	case k.condition != nil:
		return k.condition(f)
	case k.grouped:
		group := parent(k.path)
		return slices.ContainsFunc(writeOrder(), func(other *key) bool { return other.isIn(group) && other.used(f) })
	}
	return k.used(f)
}

// YAML writes the resolved file: every key that applies, in a fixed order.
// Equal files give equal bytes, and Parse reads them back as f. A key that older
// releases lack is written only if the job uses it, so that they can read the file. A job
// whose data set is still unknown is written with the defaults for an empty one.
func (f File) YAML() []byte {
	f = f.preview(Data{})
	all := slices.DeleteFunc(slices.Clone(writeOrder()), func(k *key) bool { return !k.isWritten(&f) })
	var w writer
	for _, k := range all {
		path, group := k.path, parent(k.path)
		sibling := func(other *key) bool { return other != k && other.isIn(group) }
		if k.wholeGroup || shorthands[group] == path && !slices.ContainsFunc(all, sibling) {
			path = group
		}
		w.line(path, k.written(&f))
	}
	return w.Bytes()
}

// writer writes lines of YAML. It starts a group at its first key.
type writer struct {
	bytes.Buffer
	last string // the last path, with a dot behind it
}

// line writes a key and its value. Without a value, it starts a group.
func (w *writer) line(path, value string) {
	if group := parent(path); group != "" && !strings.HasPrefix(w.last, group+".") {
		w.line(group, "")
	}
	indent := strings.Repeat("  ", strings.Count(path, "."))
	if value != "" && value[0] != '\n' {
		value = " " + value
	}
	w.WriteString(indent + leaf(path) + ":" + strings.ReplaceAll(value, "\n", "\n"+indent) + "\n")
	w.last = path + "."
}

// itemLines writes a list with each item in a line of its own.
func itemLines[T fmt.Stringer](items []T) string {
	return strings.Join(lists.Map(items, func(item T) string { return "\n  - " + item.String() }), "")
}

// numberList writes numbers as a list in one line.
func numberList(numbers []int) string {
	return "[" + strings.Join(lists.Map(numbers, strconv.Itoa), ", ") + "]"
}

// short returns the shortest decimal number that reads back as the same
// float32.
func short(v float32) string { return strconv.FormatFloat(float64(v), 'g', -1, 32) }

var (
	unquoted = regexp.MustCompile(`^[a-zA-Z/][a-zA-Z0-9._/-]*$`)
	reserved = map[string]bool{"true": true, "false": true, "null": true, "yes": true, "no": true, "on": true, "off": true, "y": true, "n": true}
)

// quoted writes a text as YAML: without quotes if no parser could misread it,
// otherwise between double quotes, where it has all of Go's escapes for characters.
func quoted(s string) string {
	if unquoted.MatchString(s) && !reserved[strings.ToLower(s)] {
		return s
	}
	return strconv.QuoteToGraphic(strings.ToValidUTF8(s, "\ufffd"))
}

// counted matches the signs that checkForm counts even between quotes.
var counted = regexp.MustCompile(`[!&\[{]|[?-] `)

// uncounted escapes those signs in a quoted text, if it has more than most.
func uncounted(text string, most int) string {
	if len(counted.FindAllString(text, -1)) <= most {
		return text
	}
	return counted.ReplaceAllStringFunc(text, func(sign string) string { return fmt.Sprintf(`\u%04x`, sign[0]) + sign[1:] })
}

// quotedList writes texts as a list in one line.
func quotedList(texts []string) string {
	return "[" + strings.Join(lists.Map(texts, quoted), ", ") + "]"
}
