// Command man writes a man page for each command of a program:
//
//	man PROGRAM VERSION FOLDER
//
// Like help2man it reads the output of --help, so the programs need no code for it.
package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

func main() {
	if len(os.Args) != 4 {
		fmt.Fprintln(os.Stderr, "usage: man PROGRAM VERSION FOLDER")
		os.Exit(2)
	}
	m := manual{program: os.Args[1], version: os.Args[2], dir: os.Args[3]}
	name := filepath.Base(m.program)
	if err := m.write(command{[]string{name}, "Convoy's " + name + ", for training convolutional networks on CPUs"}); err != nil {
		fmt.Fprintln(os.Stderr, "man:", err)
		os.Exit(1)
	}
}

type manual struct{ program, version, dir string }

type command struct {
	words   []string // from the program's name on
	summary string
}

func pageName(words []string) string { return strings.Join(words, "-") }

// write writes the pages of a command and of all below it.
func (m manual) write(c command) error {
	ask := exec.Command(m.program, slices.Concat(c.words[1:], []string{"--help"})...)
	ask.Env = []string{"COLUMNS=10000"} // one line for each flag; other variables would change the defaults
	help, err := ask.Output()
	if err != nil {
		return fmt.Errorf("%v: %w", ask, err)
	}
	text, below := m.page(c, string(help))
	for _, sub := range below {
		if err := m.write(sub); err != nil {
			return err
		}
	}
	return os.WriteFile(filepath.Join(m.dir, pageName(c.words)+".1"), []byte(text), 0o644)
}

var (
	heading  = regexp.MustCompile(`(?m)^(Usage|Aliases|Examples|Available Commands|Flags|Global Flags):\n`)
	row      = regexp.MustCompile(`(?m)^ +(\S.*?)  +(\S.*)$`)
	firstGap = regexp.MustCompile(`(?m)^ +(\S+) +(\S.*)$`)
	indented = regexp.MustCompile(`(?m)(^ .*\n)+`)
	control  = regexp.MustCompile(`(?m)^\.`)
	special  = strings.NewReplacer(`\`, `\e`, "-", `\-`, "'", `\(aq`, "`", `\(ga`, "~", `\(ti`, "^", `\(ha`)
)

// page returns the roff text for cobra's help, and the subcommands that the help lists.
func (m manual) page(c command, help string) (_ string, below []command) {
	bodies, part := heading.Split(help, -1), map[string]string{}
	for i, h := range heading.FindAllStringSubmatch(help, -1) {
		part[h[1]] = bodies[i+1]
	}
	var commands, options, above string
	for _, r := range firstGap.FindAllStringSubmatch(part["Available Commands"], -1) {
		if r[1] != "help" {
			sub := command{append(slices.Clone(c.words), r[1]), r[2]}
			below = append(below, sub)
			commands += ".TP\n" + link(sub.words) + escape(sub.summary) + "\n"
		}
	}
	for _, r := range row.FindAllStringSubmatch(part["Flags"]+part["Global Flags"], -1) {
		options += ".TP\n\\fB" + escape(r[1]) + "\\fR\n" + escape(r[2]) + "\n"
	}
	if len(c.words) > 1 {
		above = link(c.words[:len(c.words)-1])
	}
	name := pageName(c.words)
	text := fmt.Sprintf(".TH %s 1 \"\" \"Convoy %s\"\n.nh\n.ad l\n", strings.ToUpper(name), m.version)
	for _, s := range [][2]string{
		{"NAME", prose(name + " - " + c.summary)},
		{"SYNOPSIS", prose(part["Usage"])},
		{"DESCRIPTION", prose(bodies[0])},
		{"ALIASES", prose(part["Aliases"])},
		{"COMMANDS", commands},
		{"OPTIONS", options},
		{"EXAMPLES", prose(part["Examples"])},
		{"SEE ALSO", above},
	} {
		if strings.TrimSpace(s[1]) != "" {
			text += ".SH " + s[0] + "\n" + s[1]
		}
	}
	return text, below
}

func link(words []string) string { return ".BR " + escape(pageName(words)) + " (1)\n" }

// prose lets roff fill paragraphs. Indented lines are tables or commands, and stay as they are.
func prose(text string) string {
	text = indented.ReplaceAllString(escape(strings.Trim(text, "\n"))+"\n", ".nf\n${0}.fi\n")
	return strings.ReplaceAll(text, "\n\n", "\n.PP\n")
}

func escape(text string) string { return control.ReplaceAllLiteralString(special.Replace(text), `\&.`) }
