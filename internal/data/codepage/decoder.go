package codepage

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"io"
	"slices"
	"strings"
	"sync"
	"unicode/utf8"

	"convoy/internal/text/charset"
)

// Decoder decodes the text of one set, and remembers its guesses. The zero value knows no encoding.
// It is safe for concurrent use.
type Decoder struct {
	tables, names *page // may be nil
	// PrefersUTF8 keeps a table in UTF-8 if it is plausible as such, whatever --encoding says, as the first rules do.
	PrefersUTF8 bool

	paired       bool // each was named on its own
	namedUnicode bool // --encoding says that tables are in Unicode

	mu      sync.Mutex
	guesses []guess
	known   map[guess]bool
	renamed bool // a name was decoded
	decoded bool // a table was
	// undeclared means that a table has no byte-order mark, so it may be valid UTF-8 by accident.
	undeclared bool
}

// guess is a phrase that was read in an encoding that the user has not named.
type guess struct {
	raw     string
	as      *page
	inTable bool
}

func (g guess) text() string { return g.as.decode(g.raw) }

// maxPhrases is the number of different phrases that are remembered.
const maxPhrases = 1 << 18

// Use takes the value of --encoding: one name, or those for tables and for file names with a comma.
func (d *Decoder) Use(flag string) error {
	tables, names, paired := strings.Cut(flag, ",")
	d.paired = paired
	if !paired {
		names = tables
	}
	var errTables, errNames error
	d.tables, errTables = lookup(tables)
	d.names, errNames = lookup(names)
	d.namedUnicode = d.tables == nil && strings.TrimSpace(tables) != ""
	return cmp.Or(errTables, errNames)
}

// phrasesIn returns the parts of a text that are not ASCII. It divides at digits and at punctuation
// below 0x40, which are not the second byte of any character of two.
func phrasesIn(raw string) (phrases []string) {
	for phrase := range strings.FieldsFuncSeq(raw, func(r rune) bool { return r < 0x40 && r != ' ' }) {
		if strings.ContainsFunc(phrase, isHigh) {
			phrases = append(phrases, strings.Trim(phrase, " "))
		}
	}
	return phrases
}

// remember needs d.mu.
func (d *Decoder) remember(phrases []string, as *page, inTable bool) {
	if d.known == nil {
		d.known = map[guess]bool{}
	}
	for _, phrase := range phrases {
		if g := (guess{phrase, as, inTable}); !d.known[g] && len(d.guesses) < maxPhrases && !utf8.ValidString(phrase) {
			d.known[g], d.guesses = true, append(d.guesses, g)
		}
	}
}

// Name returns a path in UTF-8 if its encoding is known, and else as it is. Without one, readers take
// a name in a ZIP for code page 437, and others for Windows-1252.
func (d *Decoder) Name(raw string, inZIP bool) string {
	if !strings.ContainsFunc(raw, isHigh) {
		return raw
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	parts := strings.Split(raw, "/")
	for i, part := range parts {
		switch {
		case d.names != nil && d.names.isMeant(part) && d.names.fits(part):
			parts[i], d.renamed = d.names.decode(part), true
		case inZIP:
			d.remember(phrasesIn(part), dos, false)
		default:
			d.remember(phrasesIn(part), windows, false)
		}
	}
	return strings.Join(parts, "/")
}

// Table reads a file, and returns the function through which to read it again. The whole file has
// one encoding, since the second byte of a character may look like a separator.
func (d *Decoder) Table(ctx context.Context, r io.Reader) (func(io.Reader) io.Reader, error) {
	phrases, fits, err := d.survey(ctx, r)
	d.mu.Lock()
	defer d.mu.Unlock()
	const least = 0.75 // below this score, the encoding was meant only for the names
	switch p := d.tables; {
	case d.overrulesUTF8(phrases):
		d.decoded = true
		return p.NewDecoder().Reader, err
	case p == nil || !fits || d.renamed && !d.paired && p.usual == nil && p.score(phrases...) < least:
		d.remember(phrases, windows, true)
	case p == windows: // the table's reader knows it, also among cells in UTF-8
	case !utf8.ValidString(strings.Join(phrases, " ")), len(phrases) > 0 && !slices.ContainsFunc(phrases, func(s string) bool { return !p.isMeant(s) }):
		d.decoded = true
		return p.NewDecoder().Reader, err
	}
	return func(r io.Reader) io.Reader { return r }, err
}

// overrulesUTF8 reports whether the phrases of a table are in the named encoding, although they are valid UTF-8 too. One
// name for both tables and file names may be meant only for the latter, if it has decoded some. It needs d.mu.
func (d *Decoder) overrulesUTF8(phrases []string) bool {
	if d.tables == nil || d.PrefersUTF8 || d.renamed && !d.paired || len(phrases) == 0 {
		return false
	}
	return utf8.ValidString(strings.Join(phrases, " ")) && d.tables.fits(phrases...)
}

// survey returns the distinct phrases of a text, and whether it fits the encoding of tables. A file that
// is binary or declares itself as Unicode has none.
func (d *Decoder) survey(ctx context.Context, r io.Reader) (phrases []string, fits bool, err error) {
	text, seen, fits := bufio.NewReaderSize(r, charset.Sniffed), map[string]bool{}, true
	start, _ := text.Peek(charset.Sniffed) // the table's reader reports errors, with their rows
	if bytes.IndexByte(start, 0) >= 0 || bytes.HasPrefix(start, []byte("\ufeff")) {
		return nil, true, nil
	}
	d.mu.Lock()
	d.undeclared = true
	d.mu.Unlock()
	parts := bufio.NewScanner(text)
	parts.Buffer(nil, 16<<20)
	parts.Split(func(b []byte, atEOF bool) (int, []byte, error) {
		n := 1 + bytes.LastIndexAny(b, "\r\n,")
		if atEOF {
			n = len(b)
		}
		if n == 0 {
			return 0, nil, nil
		}
		return n, b[:n], nil
	})
	for ctx.Err() == nil && len(phrases) < maxPhrases && parts.Scan() {
		valid := utf8.Valid(parts.Bytes())
		if valid && d.tables == nil {
			continue
		}
		fits = fits && (valid || d.tables == nil || d.tables == windows || d.tables.fits(parts.Text()))
		for _, phrase := range phrasesIn(parts.Text()) {
			if !seen[phrase] {
				phrase = strings.Clone(phrase)
				seen[phrase], phrases = true, append(phrases, phrase)
			}
		}
	}
	return phrases, fits, ctx.Err()
}
