package main

import (
	"strings"
	"testing"
)

const help = `Reads
.npy files:

  a  C:\data

Usage:
  p data FILE [flags]
  p data [command]

Leader commands:
  transfer-leader Move it

Other commands:
  help            Help about any command

Flags:
  -o, --output format   * or a|b, as --tls

Security flags:
      --tls string   a folder

Additional help topics:
  p data file   Its keys

Use "p data [command] --help" for more information about a command.
`

func parsed() page {
	p := page{words: []string{"p", "data"}, summary: "Read"}
	p.parse(help)
	return p
}

// contains checks parts of a text, in which ¶ stands for a line's end.
func contains(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, want := range parts {
		if !strings.Contains(text, strings.ReplaceAll(want, "¶", "\n")) {
			t.Errorf("no %s in\n%s", want, text)
		}
	}
}

func TestRoff(t *testing.T) {
	contains(t, parsed().roff("1.2.3"),
		`.SH NAME¶p\-data \- Read¶`,
		`Reads¶\&.npy files:¶.PP¶.nf¶  a  C:\edata¶.fi¶`,
		`.SH COMMANDS¶.TP¶.BR p\-data\-transfer\-leader (1)¶Move it¶.TP¶.BR p\-data\-file (5)¶Its keys¶.SH`,
		`\fB\-o, \-\-output format\fR¶* or a|b, as \-\-tls¶`,
		`.SS Security flags¶.TP¶\fB\-\-tls string\fR¶a folder¶.SH SEE ALSO¶.BR p (1)¶`)
}

func TestCommandsMarkdown(t *testing.T) {
	contains(t, markdownFiles([]page{parsed()})["commands.md"],
		"## p data¶¶Usage: `p data FILE [flags]`¶¶Reads¶.npy files:¶¶```¶a  C:\\data¶```¶",
		"|---|---|¶| [transfer-leader](#p-data-transfer-leader) | Move it |¶| [p help data file](job-keys.md) | Its keys |¶¶",
		"| `-o, --output format` | \\* or a\\|b, as `--tls` |¶| `--tls string` | a folder |¶")
}

func TestSharedFlagsAreListedOnce(t *testing.T) {
	const a, b, c = "  --a   first\n", "  --b n   second (default 1)\n", "  --c   third\n"
	var pages []page
	for _, command := range [][2]string{
		{"other", "Data flags:\n" + a + "  --b n   second (default 2)\n" + c},
		{"all", "Data flags:\n" + a + b + "  -c, --c   third\n"},
		{"common", "Common flags:\n" + b + "  --own   mine\n"},
	} {
		p := page{words: []string{"p", command[0]}}
		p.parse("Does it.\n\n" + command[1])
		pages = append(pages, p)
	}
	text := markdownFiles(pages)["commands.md"]
	contains(t, text,
		"| `--b n` | second (default 2). Differs from the [shared flag](#data-flags). |¶¶Shared flags: [Data](#data-flags) except `--b`.¶¶## p all",
		"Does it.¶¶Shared flags: [Data](#data-flags).¶¶## p common",
		"## p common¶¶Does it.¶¶| flag | meaning |¶|---|---|¶| `--own` | mine |¶¶Shared flags: [Data](#data-flags) only `--b`.¶",
		"### Data flags¶¶| flag | meaning |¶|---|---|¶| `--a` | first |¶| `--c` | third |¶| `--b n` | second (default 1) |¶")
	if n := strings.Count(text, "first"); n != 1 {
		t.Errorf("--a is described %d times", n)
	}
}

func TestARepeatedParagraphIsALink(t *testing.T) {
	long := "one two three four five six" + strings.Repeat(" more", 20)
	text := markdownFiles([]page{
		{words: []string{"p", "a"}, description: "Short.\n\n" + long + "\n\n"},
		{words: []string{"p", "b"}, description: "Short.\n\n" + long + "\n\nIts own.\n\n"},
	})["commands.md"]
	contains(t, text, "## p a¶¶Short.¶¶"+long+"¶", "## p b¶¶Short.¶¶As in [p a](#p-a): one two three four five six …¶¶Its own.¶")
}

func TestExamplesThatRepeatTheUsageAreLeftOut(t *testing.T) {
	for examples, shown := range map[string]bool{"  p a run\n": false, "  p a run --all\n": true, "  p a run\n  p a job\n": true} {
		text := markdownFiles([]page{{words: []string{"p", "a"}, examples: examples}})["commands.md"]
		if strings.Contains(text, "p a run") != shown {
			t.Errorf("%q: want shown = %v in\n%s", examples, shown, text)
		}
	}
}

func TestTopic(t *testing.T) {
	p := page{words: []string{"p", "file"}, summary: "Its keys", topic: true}
	p.parse("It is `a*b` YAML.\n" + `
All keys:
  sgd.lr
      rate
      Type: number. Default: 0.1.
  seed
      random
      Type: integer. Default: 1.

Layers:
  conv
      a <b>
      out
          channels
          Type: integer. Default: required.
  gap
      mean
  linear
      dense
      out
          channels
          Type: integer. Default: required.
  widen
      zeros
      out
          channels
          Type: integer. Default: 1.
      by
          step
          Type: integer. Default: 2.
`)
	const head = "| key | meaning | type | default |¶|---|---|---|---|¶"
	contains(t, p.roff("1.2.3"), ".TH P-FILE 5 ", `.RS 2¶\&conv¶.RE¶.RS 6¶\&a <b>¶.RE¶`)
	contains(t, markdownFiles([]page{p})["job-keys.md"],
		"Generated from `p help file`.",
		"It is `a*b` YAML.¶¶- [All keys](#all-keys)¶",
		"## All keys¶¶"+head+"| `seed` | random | integer | 1 |¶¶### sgd¶¶"+head+"| `sgd.lr` | rate | number | 0.1 |¶",
		"| `conv` | a \\<b\\> | `out` |¶| `gap` | mean |  |¶| `linear` | dense | `out` |¶| `widen` | zeros | `out`, `by` |¶",
		"|¶| `by` | widen | step | integer | 2 |¶| `out` | conv, linear | channels | integer | required |¶| `out` | widen | channels | integer | 1 |¶")
}

func TestDefaultsArePortable(t *testing.T) {
	contains(t, portable("a (default "+cores+") b (default 1)"), "a (default: one for each core) b (default 1)")
	for _, cache := range []string{`/tmp/convoy-cache`, `/tmp/convoy-cache-1000`, `C:\\Windows\\convoy-cache`} {
		contains(t, portable(`(default "`+cache+`")`), "(default: convoy-cache-UID in")
	}
}
