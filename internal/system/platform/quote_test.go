package platform

import (
	"os/exec"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"convoy/internal/text/printable"
)

func TestCommand(t *testing.T) {
	for want, words := range map[string][]string{
		"coordinator train --resume runs/a-1": {"coordinator", "train", "--resume", "runs/a-1"},
		"x 'my runs/é'":                       {"x", "my runs/é"},
		`x 'it'\''s' '$HOME' 'lr[0.2]'`:       {"x", "it's", "$HOME", "lr[0.2]"},
		"x '' '~/a' Bücher":                   {"x", "", "~/a", "Bücher"},
		`x $'\033[31m'`:                       {"x", "\x1b[31m"},
	} {
		if got := Command(words...); got != want {
			t.Errorf("%q: %s, want %s", words, got, want)
		}
	}
}

func TestQuoteWindows(t *testing.T) {
	for word, want := range map[string]string{
		`runs\lenet-1`:        `runs\lenet-1`,
		`C:\Users\Ada L\runs`: `"C:\Users\Ada L\runs"`,
		`a,b`:                 `"a,b"`, // PowerShell takes it for two words
		`lr[0.2]`:             `"lr[0.2]"`,
		`it's $5`:             `'it''s $5'`,
		``:                    `""`,
	} {
		if got := quoteWindows(word); got != want {
			t.Errorf("%s: %s, want %s", word, got, want)
		}
	}
}

// A shell gives every word back as it was.
func TestShellReadsQuote(t *testing.T) {
	shell, err := exec.LookPath("bash")
	if err != nil {
		t.Skip("there is no bash here")
	}
	words := rapid.SliceOfN(rapid.StringOf(rapid.RuneFrom([]rune("ab '\"$`\\!~#&|;<>()[]{}*?=%^\n\t\x1b\x7fäé日\u202e\u009b\u00a0"))), 200, 200).Example(1)
	words = append(words, "\xff'")
	if line := Command(words...); !printable.Is(line) || strings.Contains(line, "`") {
		t.Errorf("%q cannot stand in a message", line)
	}
	out, err := exec.Command(shell, "-c", `printf '%s\0' `+Command(words...)).Output()
	if err != nil {
		t.Fatal(err)
	}
	got := strings.Split(strings.TrimSuffix(string(out), "\x00"), "\x00")
	if len(got) != len(words) {
		t.Fatalf("%d words, want %d", len(got), len(words))
	}
	for i := range words {
		if got[i] != words[i] {
			t.Errorf("%s is read as %q, want %q", Quote(words[i]), got[i], words[i])
		}
	}
}
