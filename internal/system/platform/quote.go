package platform

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"unicode"

	"convoy/internal/lists"
	"convoy/internal/text/printable"
)

// Command quotes the words of a command for the user's shell, so that a command in a message
// works when it is pasted.
func Command(words ...string) string {
	return strings.Join(lists.Map(words, Quote), " ")
}

// Quote quotes one word for the user's shell.
func Quote(word string) string {
	if runtime.GOOS == "windows" {
		return quoteWindows(word)
	}
	return quotePOSIX(word)
}

// Operand returns a path that no command takes for a flag.
func Operand(path string) string {
	if strings.HasPrefix(path, "-") {
		return "." + string(filepath.Separator) + path
	}
	return path
}

// quoteWindows quotes a word for PowerShell and cmd. File names on Windows have no double
// quotes. PowerShell expands $ and ` between double quotes, and cmd has no other quotes, so
// a word with these characters is quoted for PowerShell only.
func quoteWindows(word string) string {
	switch {
	case word != "" && !strings.ContainsFunc(word, func(r rune) bool { return r != '\\' && (special(r) || strings.ContainsRune(",@%=~", r)) }):
		return word
	case strings.ContainsAny(word, "$`"):
		return "'" + strings.ReplaceAll(word, "'", "''") + "'"
	}
	return `"` + word + `"`
}

// quotePOSIX uses single quotes (POSIX shell command language, section 2.2). Some characters
// would act on the terminal, and a backquote would end the command in a message. It writes those
// as $'…', which POSIX has had since 2024 and bash, zsh, ksh and busybox for much longer.
func quotePOSIX(word string) string {
	switch {
	case word != "" && !strings.ContainsFunc(word, special) && word[0] != '~':
		return word
	case printable.Is(word) && !strings.Contains(word, "`"):
		return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
	}
	var b strings.Builder
	for _, c := range []byte(word) {
		switch {
		case c < ' ' || c == '`' || c >= 0x7f:
			fmt.Fprintf(&b, `\%03o`, c)
		case c == '\'' || c == '\\':
			b.WriteString(`\` + string(rune(c)))
		default:
			b.WriteByte(c)
		}
	}
	return "$'" + b.String() + "'"
}

// special reports whether r can have a special meaning in a shell.
func special(r rune) bool {
	return !(unicode.IsLetter(r) || unicode.IsDigit(r) || unicode.IsMark(r) || strings.ContainsRune("-_./:,+@%=~", r))
}

// Coordinator returns a command of the program coordinator, as the user would type it.
func Coordinator(words ...string) string {
	program := "coordinator"
	path, err := os.Executable()
	if err == nil && strings.Contains(path, goBuild) {
		program = "go run ./cmd/coordinator"
	}
	return program + " " + Command(words...)
}

// AsCalled is like Coordinator, but keeps the path by which the user called the program. So the
// command also works if the program is not in PATH.
func AsCalled(words ...string) string {
	if called := os.Args[0]; strings.Contains(filepath.Base(called), "coordinator") && !strings.Contains(called, goBuild) {
		return Command(called) + " " + Command(words...)
	}
	return Coordinator(words...)
}

// goBuild is part of the paths where go run builds.
const goBuild = string(filepath.Separator) + "go-build"
