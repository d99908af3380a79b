package job

import (
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/goccy/go-yaml/ast"
)

// YAML is Unicode, but a path is bytes. A job file has a byte that is not UTF-8 as the private
// character rawBytes plus its value, as MirBSD's encoding OPTU-8 does.
const rawBytes = 0xef00

func isRawByte(r rune) bool { return r >= rawBytes+0x80 && r <= rawBytes+0xff }

// looksMisquoted reports whether a path has control characters that probably come from Windows'
// separator between double quotes, as in "data\train". Paths of Windows do not begin with a slash.
func looksMisquoted(path string) bool {
	return strings.ContainsFunc(path, func(r rune) bool { return r < ' ' }) && !strings.HasPrefix(strings.TrimPrefix(path, "."), "/")
}

// quotedPath is quoted for a key of pathKey.
func quotedPath(path string) string {
	var b strings.Builder
	if looksMisquoted(path) {
		b.WriteString("./")
	}
	for path != "" {
		r, size := utf8.DecodeRuneInString(path)
		if r == utf8.RuneError || isRawByte(r) {
			r, size = rawBytes+rune(path[0]), 1
		}
		b.WriteRune(r)
		path = path[size:]
	}
	return uncounted(quoted(b.String()), maxItems/8) // a file has up to four paths, and notes
}

// pathKey is textKey for the path of a file or folder, which may have any bytes but 0.
func pathKey(name string, field func(*File) *string, check func(*File) error, meaning string) key {
	k := textKey(name, field, func(f *File) error {
		if path := *field(f); len(path) > maxPath || strings.ContainsRune(path, 0) {
			return fmt.Errorf("%s %q is not a path: want at most %d bytes, none of them 0", name, clip(path), maxPath)
		}
		return check(f)
	}, meaning)
	setText := k.set
	k.written = func(f *File) string { return quotedPath(*field(f)) }
	k.kind, k.set = "path", func(f *File, n ast.Node) error {
		if err := setText(f, n); err != nil {
			return err
		}
		switch path := *field(f); {
		case strings.ContainsRune(path, utf8.RuneError):
			return fmt.Errorf("%s %q is not UTF-8: save the job file as UTF-8", name, clip(path))
		case looksMisquoted(path):
			return fmt.Errorf("%s %q is not a path: between double quotes a backslash starts an escape sequence, so write the path without quotes", name, clip(path))
		}
		*field(f) = withRawBytes(*field(f))
		return nil
	}
	return k
}

func withRawBytes(text string) string {
	var path []byte
	for text != "" {
		r, size := utf8.DecodeRuneInString(text)
		if isRawByte(r) {
			path = append(path, byte(r-rawBytes))
		} else {
			path = append(path, text[:size]...)
		}
		text = text[size:]
	}
	return string(path)
}
