package classnames

import (
	"golang.org/x/text/unicode/norm"
	"golang.org/x/text/width"
)

// FoldWidth returns the same text for names that differ only in Unicode width, as ＮＧ and NG or ｷｽﾞ and キズ do.
func FoldWidth(name string) string {
	if folded := width.Fold.String(name); folded != name {
		return norm.NFC.String(folded)
	}
	return name
}
