package codepage

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"convoy/internal/job/reading"
	"convoy/internal/lists"
	"convoy/internal/notice"
	"convoy/job"
)

// judged is the number of phrases that decide about an encoding.
const judged = 200

// Check returns an ambiguity if the names of classes were read as Western text and are not plausible as such. It
// returns a note if they are plausible, or may be UTF-8 by accident. Call it after reading.
func (d *Decoder) Check(classes []string) (notice.List, error) {
	var found []guess
	texts := lists.Map(d.guesses, guess.text)
	phrases := phrasesIn(strings.Join(classes, "\n"))
	for _, phrase := range phrases[:min(judged, len(phrases))] {
		before := len(found)
		for i, text := range texts { // bytes that the guess does not know give equal texts
			if text == phrase {
				found = append(found, d.guesses[i])
			}
		}
		if at := slices.IndexFunc(texts, func(text string) bool { return strings.Contains(text, phrase) }); at >= 0 && len(found) == before {
			found = append(found, d.guesses[at])
		} else if at < 0 {
			found = append(found, guess{raw: phrase}) // it may be UTF-8 by accident
		}
	}
	guessed := slices.DeleteFunc(slices.Clone(found), func(g guess) bool { return g.as == nil })
	switch {
	case len(guessed) == 0:
		return d.noteAccident(phrases), nil
	case areWestern(guessed):
		return notice.List{notice.Notef("guessed_encoding", "classes such as %.40q are not in UTF-8, and are read as %s", guessed[0].text(), guessed[0].as.name).
			Advise("--encoding names another encoding")}, nil
	}
	return nil, d.ask("the names of the classes", guessed, found)
}

// noteAccident returns a note if the phrases were read as UTF-8, and all of them may be in a code page instead.
func (d *Decoder) noteAccident(phrases []string) notice.List {
	if !d.undeclared || d.namedUnicode || d.decoded || len(phrases) == 0 {
		return nil
	}
	gbk, _ := lookup("gbk") // the characters of EUC-KR and Big5 that are valid UTF-8 have bytes in the same range
	p := cmp.Or(d.tables, gbk)
	if !p.fits(phrases...) || slices.ContainsFunc(phrases, func(s string) bool { return !p.isMeant(s) && !isStray(s) }) {
		return nil
	}
	advice := "--encoding names another encoding, and --encoding utf-8 confirms this one"
	if d.tables != nil {
		advice = fmt.Sprintf("--encoding %s,%[1]s applies to the tables too, and not only to the names of files", p.name)
	}
	return notice.List{
		notice.Notef("guessed_encoding", "%.40q in the names of the classes is read as UTF-8, but its bytes are also %.40q in %s", phrases[0], p.decode(phrases[0]), p.name).
			Advise("%s", advice),
	}
}

// isStray reports whether a phrase in UTF-8 has only two-byte symbols and accented letters outside of any word.
// Characters of the East Asian code pages give such phrases: the bytes of 楼 in GBK are those of ¥.
func isStray(phrase string) bool {
	return !strings.ContainsFunc(phrase, func(r rune) bool {
		isOfAnotherAlphabet := unicode.IsLetter(r) && !unicode.In(r, unicode.Latin, unicode.Common)
		return isPlainLetter(r) || utf8.RuneLen(r) > 2 || isOfAnotherAlphabet
	})
}

// Western is the value of --encoding that is only about the names of files.
const Western = ",windows-1252"

// ErrWestern is Explain's result if the set should be read again with Western.
var ErrWestern = errors.New("the names of files are in Windows-1252")

// Explain replaces an error of reading by an ambiguity, if it quotes text and a wrong guess may be its cause.
func (d *Decoder) Explain(err error) error {
	message, guesses := err.Error(), d.guesses[:min(judged, len(d.guesses))]
	quotesBytes := strings.Contains(message, `\x`) || strings.ContainsRune(message, utf8.RuneError)
	quotes := quotesBytes || strings.ContainsFunc(message, func(r rune) bool { return isHigh(r) && unicode.IsLetter(r) }) ||
		slices.ContainsFunc(guesses, func(g guess) bool {
			return strings.Contains(message, g.text()) || g.inTable && strings.ContainsAny(g.raw, `\|`)
		})
	switch {
	case len(guesses) == 0 || !quotes:
		return err
	case !areWestern(guesses):
		return d.ask("some names", guesses, guesses)
	case quotesBytes && d.names == nil && d.tables == nil && slices.ContainsFunc(guesses, func(g guess) bool { return !g.inTable && g.as == windows }):
		return ErrWestern
	}
	return err
}

func areWestern(guesses []guess) bool {
	return !slices.ContainsFunc(guesses, func(g guess) bool { return !isWestern(g.text()) })
}

// rawsOf returns the first phrases that are in tables, or in names.
func rawsOf(guesses []guess, inTable bool) (raws []string) {
	for _, g := range guesses {
		if g.inTable == inTable && len(raws) < judged {
			raws = append(raws, g.raw)
		}
	}
	return raws
}

// ask shows phrases in each common code page in which the guessed ones are valid. Tables are asked about first.
func (d *Decoder) ask(what string, guessed, shown []guess) error {
	first := cmp.Or(lists.Find(guessed, func(g guess) bool { return g.inTable }), guessed[0])
	given := d.names
	if first.inTable {
		given = d.tables
	}
	q := &reading.Ambiguity{Question: fmt.Sprintf("%s, such as %.40q, are not in UTF-8", what, first.raw)}
	if given != nil {
		q.Question += " or " + given.name
	}
	q.Question += ", so --encoding must name their code page"
	for _, name := range commonPages {
		p, _ := lookup(name)
		if !p.fits(rawsOf(guessed, first.inTable)...) || given != nil && given.Encoding == p.Encoding {
			continue
		}
		var texts []string
		for _, g := range shown {
			text := g.raw
			if p.isMeant(text) {
				text = p.decode(text)
			}
			if text = fmt.Sprintf("%.24s", text); (g.as == nil || g.inTable == first.inTable) && !slices.Contains(texts, text) {
				texts = append(texts, text)
			}
		}
		add := reading.Reading{Layout: job.Layout{Encoding: d.flagFor(p, first.inTable)}}
		q.Choices = append(q.Choices, reading.Choice{Meaning: "they are " + lists.First(texts, 5), Add: add})
	}
	if len(q.Choices) == 0 {
		return errors.New(q.Question)
	}
	return q
}

// flagFor returns the value of --encoding that gives p to tables or to names. Windows writes the names in a ZIP
// in another code page than a table, so names that are not UTF-8 get a question of their own.
func (d *Decoder) flagFor(p *page, forTables bool) string {
	switch {
	case !forTables && d.decoded:
		return d.tables.name + "," + p.name
	case forTables && d.renamed:
		return p.name + "," + d.names.name
	case forTables && len(rawsOf(d.guesses, false)) > 0:
		return p.name + ","
	}
	return p.name
}
