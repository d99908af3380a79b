package job

import (
	"bytes"
	"encoding/json"
	"slices"
	"sort"
	"strconv"
	"strings"
	"sync"
)

// An epoch loop adds a change in each epoch, and the recipe and the job file are then written and read many
// times. So this file encodes and decodes only the changes that are new, and copies the text of the others. It
// also keeps the list from the YAML parser, whose time and memory limit the rest of a job file.

// A changeCodec writes and reads lists of changes in one format. It remembers the longest recent list with its
// text. It is safe for concurrent use.
type changeCodec struct {
	// encode returns the text of one change. The text ends with its only closing brace, and then one more byte.
	encode func(RateChange) string
	// decode need not reject a text that encode would write differently.
	decode func(string) (RateChange, bool)

	mu      sync.Mutex
	changes []RateChange
	text    []byte
	ends    []int // of each change in text
}

var (
	changesInRecipe = changeCodec{
		encode: func(c RateChange) string {
			text, err := json.Marshal(c)
			if err != nil {
				panic(err) // as in Recipe.Canonical
			}
			return string(text) + ","
		},
		decode: func(text string) (c RateChange, ok bool) {
			err := json.Unmarshal([]byte(text[:len(text)-1]), &c)
			return c, err == nil
		},
	}
	changesInFile = changeCodec{
		encode: func(c RateChange) string { return changeLineStart + c.String() + "\n" },
		decode: parseChangeLine,
	}
)

// write returns the text of the changes.
func (k *changeCodec) write(changes []RateChange) []byte {
	k.mu.Lock()
	defer k.mu.Unlock()
	known := 0
	for known < min(len(changes), len(k.changes)) && changes[known].equal(k.changes[known]) {
		known++
	}
	for i := known; i < len(changes); i++ {
		k.remember(i, changes[i], k.encode(changes[i]))
	}
	return bytes.Clone(k.text[:k.start(len(changes))])
}

// read returns the changes at the start of a text, as far as write could have written them, and the length of
// their text. The caller must not change their LRFactors.
func (k *changeCodec) read(text []byte) (changes []RateChange, length int) {
	k.mu.Lock()
	defer k.mu.Unlock()
	same := 0 // bytes at the start of both texts
	n := sort.Search(len(k.ends), func(i int) bool {
		differs := !bytes.HasPrefix(text[same:], k.text[same:k.ends[i]])
		if !differs {
			same = k.ends[i]
		}
		return differs
	})
	for ; ; n++ {
		rest := text[k.start(n):]
		brace := bytes.IndexByte(rest, '}')
		if brace < 0 || brace+2 > len(rest) {
			break
		}
		item := string(rest[:brace+2])
		c, ok := k.decode(item)
		if !ok || k.encode(c) != item {
			break
		}
		k.remember(n, c, item)
	}
	return append(make([]RateChange, 0, n+1), k.changes[:n]...), k.start(n) // with room for a recipe's last change
}

// start returns the place in the text at which change i begins.
func (k *changeCodec) start(i int) int {
	if i == 0 {
		return 0
	}
	return k.ends[i-1]
}

// remember stores change i, and forgets the later ones.
func (k *changeCodec) remember(i int, c RateChange, text string) {
	c.LRFactors = slices.Clone(c.LRFactors)
	k.text = append(k.text[:k.start(i)], text...)
	k.changes, k.ends = append(k.changes[:i], c), append(k.ends[:i], len(k.text))
}

// changesKey precedes the changes in a canonical recipe. No string can contain it, because JSON escapes quotes.
const changesKey = `"changes":[`

// marshalRecipe is json.Marshal.
func marshalRecipe(r Recipe) ([]byte, error) {
	last := len(r.Schedule.Changes) - 1
	if last < 1 {
		return json.Marshal(r)
	}
	earlier := changesInRecipe.write(r.Schedule.Changes[:last])
	r.Schedule.Changes = r.Schedule.Changes[last:]
	text, err := json.Marshal(r)
	head, tail, _ := bytes.Cut(text, []byte(changesKey))
	return slices.Concat(head, []byte(changesKey), earlier, tail), err
}

// unmarshalRecipe is json.Unmarshal for the output of marshalRecipe.
func unmarshalRecipe(canonical []byte) (r Recipe, err error) {
	head, tail, found := bytes.Cut(canonical, []byte(changesKey))
	if !found {
		err = json.Unmarshal(canonical, &r)
		return r, err
	}
	earlier, length := changesInRecipe.read(tail) // no comma follows the last change
	err = json.Unmarshal(slices.Concat(head, []byte(changesKey), tail[length:]), &r)
	r.Schedule.Changes = append(earlier, r.Schedule.Changes...)
	return r, err
}

// changeLineStart precedes a change in the output of File.YAML.
const changeLineStart = "    - "

// changeLines is itemLines for changes.
func changeLines(changes []RateChange) string {
	lines := "\n" + string(changesInFile.write(changes))
	return strings.ReplaceAll(lines[:len(lines)-1], "\n  ", "\n") // the writer adds the group's indentation
}

// cutChanges takes all changes but the first out of a job file, if they are written as File.YAML writes them.
// It leaves their line ends, so that errors name the right lines.
func cutChanges(src []byte) (rest []byte, later []RateChange) {
	text := bytes.ReplaceAll(src, []byte("\r\n"), []byte("\n"))
	_, list, found := bytes.Cut(text, []byte("\n  changes:\n")) // only the group schedule has such a key
	if !found {
		return src, nil
	}
	changes, length := changesInFile.read(list)
	after := list[length:]
	if len(changes) < 2 || bytes.HasPrefix(bytes.TrimLeft(after, "\n"), []byte("   ")) || bytes.HasPrefix(bytes.TrimSpace(after), []byte("#")) {
		return src, nil // the list may continue in another form
	}
	second := len(text) - len(list) + bytes.IndexByte(list, '\n') + 1
	return slices.Concat(text[:second], bytes.Repeat([]byte("\n"), len(changes)-1), after), changes[1:]
}

// parseChangeLine reads the numbers of a line in the order of RateChange.String.
func parseChangeLine(line string) (c RateChange, ok bool) {
	words := strings.FieldsFunc(line, func(r rune) bool { return strings.ContainsRune(" \n{}[],", r) })
	words = slices.DeleteFunc(words, func(word string) bool { return word == "-" || strings.HasSuffix(word, ":") })
	if len(words) < 2 {
		return c, false
	}
	var factors []float32
	for _, word := range words[1:] {
		v, err := strconv.ParseFloat(word, 32)
		if err != nil || word[0] == '-' { // the YAML parser turns -0 into 0
			return c, false
		}
		factors = append(factors, float32(v))
	}
	after, err := strconv.Atoi(words[0])
	c, factors = RateChange{After: after, Factor: factors[0]}, factors[1:]
	if strings.Contains(line, "divisor") && len(factors) > 0 {
		c.Divisor, factors = factors[0], factors[1:]
	}
	if len(factors) > 0 {
		c.LRFactors = factors
	}
	return c, err == nil
}
