package main

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
)

// roffFiles returns the man pages by path.
func roffFiles(pages []page, version string) map[string]string {
	files := map[string]string{}
	for _, p := range pages {
		files[filepath.Join("man"+p.section(), p.name()+"."+p.section())] = p.roff(version)
	}
	return files
}

// section returns the page's section of the system's manual. Topics describe file formats.
func (p page) section() string {
	if p.topic {
		return "5"
	}
	return "1"
}

// roff returns the man page.
func (p page) roff(version string) string {
	var commands, options, above string
	for _, sub := range p.below {
		commands += ".TP\n" + sub.roffLink() + escape(sub.summary) + "\n"
	}
	for _, group := range grouped(p.flags) {
		options += ".SS " + group[0].group + "\n"
		for _, f := range group {
			options += ".TP\n\\fB" + escape(f.name) + "\\fR\n" + escape(f.meaning) + "\n"
		}
	}
	if len(p.words) > 1 {
		above = p.parent().roffLink()
	}
	description := prose(p.description)
	if p.topic {
		description = outline(p.description)
	}
	text := fmt.Sprintf(".TH %s %s \"\" \"Convoy %s\"\n.nh\n.ad l\n", strings.ToUpper(p.name()), p.section(), version)
	for _, s := range [][2]string{
		{"NAME", prose(p.name() + " - " + p.summary)},
		{"SYNOPSIS", prose(p.usage)},
		{"DESCRIPTION", description},
		{"COMMANDS", commands},
		{"OPTIONS", options},
		{"EXAMPLES", prose(p.examples)},
		{"SEE ALSO", above},
	} {
		if strings.TrimSpace(s[1]) != "" {
			text += ".SH " + s[0] + "\n" + s[1]
		}
	}
	return text
}

func (p page) roffLink() string { return ".BR " + escape(p.name()) + " (" + p.section() + ")\n" }

// prose lets roff fill paragraphs. Indented lines are tables or commands, and stay as they are.
func prose(text string) string {
	text = indented.ReplaceAllString(escape(strings.Trim(text, "\n"))+"\n", ".nf\n${0}.fi\n")
	return strings.ReplaceAll(text, "\n\n", "\n.PP\n")
}

// outline lets roff fill each line of a topic at its own indentation.
func outline(text string) (out string) {
	for line := range strings.Lines(escape(text)) {
		words := strings.TrimLeft(line, " ")
		out += fmt.Sprintf(".RS %d\n\\&%s.RE\n", len(line)-len(words), words)
	}
	return out
}

var (
	control = regexp.MustCompile(`(?m)^\.`)
	special = strings.NewReplacer(`\`, `\e`, "-", `\-`, "'", `\(aq`, "`", `\(ga`, "~", `\(ti`, "^", `\(ha`)
)

func escape(text string) string { return control.ReplaceAllLiteralString(special.Replace(text), `\&.`) }
