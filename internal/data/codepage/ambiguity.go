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

// Check returns an ambiguity if the names of classes come from guesses and are not Western, and a note if they
// are. Call it after reading.
func (d *Decoder) Check(classes []string) (notes notice.List, err error) {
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
		return nil, nil
	case areWestern(guessed):
		return notice.List{notice.Notef("guessed_encoding", "classes such as %.40q are not in UTF-8, and are read as %s", guessed[0].text(), guessed[0].as.name).
			Advise("--encoding names another encoding")}, nil
	}
	return nil, d.ambiguity("the names of the classes", guessed, found)
}

// ErrWestern is Explain's result if the set should be read again with Western.
var ErrWestern = errors.New("the names of files are in Windows-1252")

// Western is the value of --encoding that is only about the names of files.
const Western = ",windows-1252"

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
		return d.ambiguity("some names", guesses, guesses)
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

// fitting returns the encodings in which the texts may be, the likeliest first.
func fitting(raws []string, assumed *page) []*page {
	scores := map[*page]float64{}
	found := slices.DeleteFunc(slices.Clone(pages), func(p *page) bool {
		scores[p] = p.score(raws...)
		return !p.fits(raws...) || p != assumed && p.usual == nil && scores[p] <= 0.6
	})
	slices.SortStableFunc(found, func(a, b *page) int { return cmp.Compare(scores[b], scores[a]) })
	return found
}

// ambiguity shows phrases in each encoding that fits the guessed ones. Tables are asked about first.
func (d *Decoder) ambiguity(what string, guessed, shown []guess) error {
	first := cmp.Or(lists.Find(guessed, func(g guess) bool { return g.inTable }), guessed[0])
	raws := rawsOf(guessed, first.inTable)
	ambiguity := &reading.Ambiguity{Question: what + " are not in UTF-8, and their encoding is unknown"}
	var results []string
	for _, p := range fitting(raws, first.as) {
		result := p.decode(strings.Join(raws, "\n"))
		if slices.Contains(results, result) || !p.fits(rawsOf(d.guesses, first.inTable)...) && p == d.given(first.inTable) {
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
		results, ambiguity.Choices = append(results, result), append(ambiguity.Choices, reading.Choice{Meaning: fmt.Sprintf("%s (%s)", p.language, lists.First(texts, 5)), Add: add})
	}
	if p := d.given(first.inTable); p != nil {
		ambiguity.Question = fmt.Sprintf("%s are neither in UTF-8 nor in %s", what, p.name)
	}
	if len(ambiguity.Choices) == 0 {
		return fmt.Errorf("%s, such as %.40q: name their encoding with --encoding, or save them in UTF-8", ambiguity.Question, first.raw)
	}
	return ambiguity
}

func (d *Decoder) given(forTables bool) *page {
	if forTables {
		return d.tables
	}
	return d.names
}

// flagFor returns the value of --encoding that gives p to tables or to names. Windows writes the names
// in a ZIP in another code page than a table.
func (d *Decoder) flagFor(p *page, forTables bool) string {
	names := rawsOf(d.guesses, false)
	switch others := fitting(names, nil); {
	case !forTables && d.tables != nil && d.decoded:
		return d.tables.name + "," + p.name
	case !forTables:
	case d.renamed:
		return p.name + "," + d.names.name
	case len(names) > 0 && len(others) > 0 && (!p.fits(names...) || p.usual == nil && p.score(names...) < others[0].score(names...)):
		alike := lists.Find(others, func(o *page) bool { return o.language == p.language+", DOS" })
		return p.name + "," + cmp.Or(alike, others[0]).name
	}
	return p.name
}
