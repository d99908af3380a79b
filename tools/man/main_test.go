package main

import (
	"strings"
	"testing"
)

const help = `Reads
.npy files:

  a  C:\data

Usage:
  p data [flags]

Available Commands:
  help            Help about any command
  transfer-leader Move it

Flags:
  -o, --output format   text or json

Global Flags:
      --tls string   a folder, * or a|b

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
		`\fB\-o, \-\-output format\fR¶text or json¶`,
		`\fB\-\-tls string\fR¶a folder, * or a|b¶.SH SEE ALSO¶.BR p (1)¶`)
}

func TestCommandsMarkdown(t *testing.T) {
	contains(t, commandsMarkdown([]page{parsed()}, "1.2.3"),
		"## p data¶¶```¶p data [flags]¶```¶¶Reads¶.npy files:¶¶```¶a  C:\\data¶```¶",
		"|---|---|¶| [p data transfer-leader](#p-data-transfer-leader) | Move it |¶| [p data file](file.md) | Its keys |¶¶",
		"| `--tls string` | a folder, \\* or a\\|b |¶")
}

func TestTopic(t *testing.T) {
	p := page{words: []string{"p", "file"}, summary: "Its keys", topic: true}
	p.parse("It is `a*b` YAML.\n\nLayers:\n  conv\n      a <b>\n      out\n          channels\n  gap\n      mean\n")
	contains(t, p.roff("1.2.3"), ".TH P-FILE 5 ", `.RS 2¶\&conv¶.RE¶.RS 6¶\&a <b>¶.RE¶`)
	contains(t, topicMarkdown(p, "1.2.3"),
		"# Its keys¶¶Generated from `p help file` of Convoy 1.2.3.¶",
		"It is `a*b` YAML.¶¶## Layers¶¶- `conv`  ¶  a \\<b\\>  ¶  - `out`  ¶    channels  ¶- `gap`  ¶  mean  ¶")
}
