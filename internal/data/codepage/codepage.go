package codepage

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/htmlindex"
	"golang.org/x/text/encoding/ianaindex"
	"golang.org/x/text/encoding/japanese"
	"golang.org/x/text/encoding/korean"
	"golang.org/x/text/encoding/simplifiedchinese"
	"golang.org/x/text/encoding/traditionalchinese"
)

// page is an encoding that extends ASCII.
type page struct {
	encoding.Encoding
	name string
	// usual reports whether two bytes are a frequent character. It is nil if a character has one byte.
	usual func(lead, trail byte) bool
}

var (
	windows = &page{Encoding: charmap.Windows1252, name: "windows-1252"}
	dos     = &page{Encoding: charmap.CodePage437, name: "cp437"}
	// commonPages are the code pages that messages offer. --encoding takes others too.
	commonPages = []string{"gbk", "shift_jis", "euc-kr", "big5", "windows-1251", "cp866", "windows-1250", "windows-1252"}
	// aliases are Python's names that the registries lack.
	aliases = map[string]string{"cp932": "sjis", "cp936": "gbk", "cp949": "euc-kr", "cp950": "big5", "cp874": "dos-874", "latin-1": "latin1", "mac-roman": "mac", "utf-8-sig": "utf-8"}
)

// lookup returns the encoding of a name. It returns nil for "" and for Unicode, which is recognised anyway.
func lookup(name string) (*page, error) {
	name = strings.ToLower(strings.TrimSpace(name))
	key := strings.ReplaceAll(name, "_", "-")
	key = cmp.Or(aliases[key], key)
	e, err := htmlindex.Get(key)
	if err != nil {
		e, _ = ianaindex.IANA.Encoding(key) // nil if it is unknown
	}
	if name == "" || e != nil && strings.HasPrefix(key, "utf") {
		return nil, nil
	}
	if e == windows.Encoding {
		return windows, nil
	}
	p := &page{e, name, usualIn(e)}
	if _, simple := e.(*charmap.Charmap); !simple && p.usual == nil || p.decode("a,1") != "a,1" {
		return nil, fmt.Errorf("--encoding %.40q: want one such as %s", name, strings.Join(commonPages, ", "))
	}
	return p, nil
}

// usualIn returns page.usual of an encoding.
func usualIn(e encoding.Encoding) func(lead, trail byte) bool {
	switch e {
	case simplifiedchinese.GBK, simplifiedchinese.GB18030:
		return func(a, b byte) bool { return 0xb0 <= a && a <= 0xd7 && b > 0xa0 }
	case japanese.ShiftJIS:
		return func(a, _ byte) bool { return 0x81 <= a && a <= 0x98 }
	case japanese.EUCJP:
		return func(a, _ byte) bool { return a == 0xa4 || a == 0xa5 || 0xb0 <= a && a <= 0xcf }
	case korean.EUCKR:
		return func(a, b byte) bool { return 0xb0 <= a && a <= 0xc8 && b > 0xa0 }
	case traditionalchinese.Big5:
		return func(a, _ byte) bool { return 0xa4 <= a && a <= 0xc6 }
	}
	return nil
}

func (p *page) decode(raw string) string {
	text, _ := p.NewDecoder().String(raw) // it replaces the bytes that it does not know
	return text
}

// fits reports whether all bytes are characters of p.
func (p *page) fits(raws ...string) bool {
	return !slices.ContainsFunc(raws, func(raw string) bool {
		return strings.ContainsFunc(p.decode(raw), func(r rune) bool { return r == utf8.RuneError || isHigh(r) && unicode.In(r, unicode.Cc, unicode.Co) })
	})
}

func isHigh(r rune) bool { return r >= utf8.RuneSelf }

func isPlainLetter(r rune) bool { return !isHigh(r) && unicode.IsLetter(r) }

// score says how much the texts look like words in p, from 0 to 1.
func (p *page) score(raws ...string) float64 {
	sum, n := 0.0, 0
	for _, raw := range raws {
		if p.usual != nil {
			for i := 0; i < len(raw); i++ {
				if isHigh(rune(raw[i])) {
					if n, i = n+1, i+1; i < len(raw) && p.usual(raw[i-1], raw[i]) {
						sum++
					}
				}
			}
			continue
		}
		text := []rune(" " + p.decode(raw) + " ")
		for i, r := range text {
			if isHigh(r) {
				sum, n = sum+letterScore(text[i-1], r, text[i+1]), n+1
			}
		}
	}
	return sum / float64(max(n, 1))
}

// letterScore is score for one character. Accented letters stand beside plain ones, and other alphabets do not.
func letterScore(before, r, after rune) float64 {
	switch {
	case unicode.IsMark(r) && before != ' ':
		return 1
	case !unicode.IsLetter(r) || unicode.IsUpper(r) && unicode.IsLower(before):
		return 0
	case unicode.Is(unicode.Latin, r) != (isPlainLetter(before) || isPlainLetter(after)):
		return 0.5
	case unicode.IsUpper(r) && unicode.IsLetter(before):
		return 0.8
	}
	return 1
}

// isWestern reports whether a text may be in a Western European language.
func isWestern(s string) bool {
	text := []rune("  " + s + "  ")
	for i, r := range text {
		if !isHigh(r) {
			continue
		}
		before, after := text[i-1], text[i+1]
		alone, inWord := !isHigh(before) && !isHigh(after), unicode.IsLetter(before) && unicode.IsLetter(after)
		var plausible bool
		switch {
		case strings.ContainsRune("àáâãäåæçèéêëìíîïñòóôõöøùúûüÿßœšž", unicode.ToLower(r)):
			misplaced := unicode.IsUpper(r) && (unicode.IsLower(before) || inWord && unicode.IsLower(after))
			plausible = !misplaced && (isPlainLetter(before) || isPlainLetter(after) || isPlainLetter(text[i-2]) || isPlainLetter(text[i+2]))
		case strings.ContainsRune("’´\u00a0", r):
			plausible = unicode.IsLetter(before) || alone && !unicode.IsLetter(after)
		case strings.ContainsRune("–—", r):
			plausible = alone && (inWord || !unicode.IsLetter(after))
		case strings.ContainsRune("“„‘«°µ€£×±§", r):
			plausible = alone && !inWord
		case strings.ContainsRune("”»²³½¼¾®™©ºª…·", r):
			plausible = !isHigh(after) && !unicode.IsLetter(after)
		}
		if !plausible {
			return false
		}
	}
	return true
}

// isMeant reports whether a text is in p and not in UTF-8. A short one may be valid in both: the bytes
// of 猫 in GBK are those of è.
func (p *page) isMeant(raw string) bool {
	if !utf8.ValidString(raw) {
		return true
	}
	return !isWestern(raw) && p.fits(raw) && p.score(raw) == 1 && strings.ContainsFunc(raw, func(r rune) bool {
		if p.usual != nil {
			return utf8.RuneLen(r) == 2
		}
		return !unicode.In(r, unicode.Common, unicode.Inherited, unicode.Latin, unicode.Cyrillic, unicode.Greek, unicode.Hebrew, unicode.Arabic, unicode.Thai)
	})
}
