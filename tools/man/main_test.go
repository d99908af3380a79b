package main

import (
	"strings"
	"testing"
)

func TestPage(t *testing.T) {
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
      --tls string   a folder

Use "p data [command] --help" for more information about a command.
`
	page, below := manual{version: "1.2.3"}.page(command{[]string{"p", "data"}, "Read"}, help)
	for _, want := range []string{
		`.SH NAME|p\-data \- Read|`,
		`Reads|\&.npy files:|.PP|.nf|  a  C:\edata|.fi|`,
		`.BR p\-data\-transfer\-leader (1)|Move it|`,
		`\fB\-o, \-\-output format\fR|text or json|`,
		`\fB\-\-tls string\fR|a folder|.SH SEE ALSO|.BR p (1)|`,
	} {
		if !strings.Contains(page, strings.ReplaceAll(want, "|", "\n")) {
			t.Errorf("no %s in\n%s", want, page)
		}
	}
	if len(below) != 1 {
		t.Errorf("subcommands %v, want only transfer-leader", below)
	}
}
