package main

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// A page is the help of one command or help topic.
type page struct {
	words   []string // from the program's name on
	summary string

	description, usage, aliases, examples string
	flags                                 []option
	below                                 []page // subcommands and topics, with words and summary only
	topic                                 bool
}

type option struct {
	name, meaning string
	inherited     bool // from a parent command
}

// readPages returns the pages of a program, each before those below it.
func readPages(program string) ([]page, error) {
	name := filepath.Base(program)
	return readTree(program, page{words: []string{name}, summary: "Convoy's " + name + ", for training convolutional networks on CPUs"})
}

func readTree(program string, p page) ([]page, error) {
	args := slices.Concat(p.words[1:], []string{"--help"})
	if p.topic {
		args = slices.Concat([]string{"help"}, p.words[1:])
	}
	ask := exec.Command(program, args...)
	ask.Env = []string{"COLUMNS=10000", "GOMAXPROCS=" + cores} // one line for each flag; other variables would change the defaults
	help, err := ask.Output()
	if err != nil {
		return nil, fmt.Errorf("%v: %w", ask, err)
	}
	p.parse(portable(string(help)))
	all := []page{p}
	for _, sub := range p.below {
		pages, err := readTree(program, sub)
		if err != nil {
			return nil, err
		}
		all = append(all, pages...)
	}
	return all, nil
}

// cores is the number of cores that the programs are told to use. No flag has it as a fixed default.
const cores = "13"

var cacheDefault = regexp.MustCompile(`\(default ".*convoy-cache(-\d+)?"\)`)

// portable replaces the defaults that depend on the machine or the user by descriptions.
func portable(help string) string {
	help = strings.ReplaceAll(help, "(default "+cores+")", "(default: one for each core)")
	return cacheDefault.ReplaceAllString(help, "(default: convoy-cache-UID in the temporary folder, or convoy-cache for root and on Windows)")
}

var (
	heading  = regexp.MustCompile(`(?m)^(Usage|Aliases|Examples|Available Commands|Flags|Global Flags|Additional help topics):\n`)
	row      = regexp.MustCompile(`(?m)^ +(\S.*?)  +(\S.*)$`)
	firstGap = regexp.MustCompile(`(?m)^ +(\S+) +(\S.*)$`)
	indented = regexp.MustCompile(`(?m)(^ .*\n)+`)
)

// parse fills the page from cobra's help.
func (p *page) parse(help string) {
	bodies, part := heading.Split(help, -1), map[string]string{}
	for i, h := range heading.FindAllStringSubmatch(help, -1) {
		part[h[1]] = bodies[i+1]
	}
	p.description, p.usage, p.aliases, p.examples = bodies[0], part["Usage"], part["Aliases"], part["Examples"]
	for _, list := range []string{"Flags", "Global Flags"} {
		for _, r := range row.FindAllStringSubmatch(part[list], -1) {
			p.flags = append(p.flags, option{r[1], r[2], list != "Flags"})
		}
	}
	add := func(list string, topic bool) {
		for _, r := range firstGap.FindAllStringSubmatch(list, -1) {
			if r[1] != "help" {
				p.below = append(p.below, page{words: append(slices.Clone(p.words), r[1]), summary: r[2], topic: topic})
			}
		}
	}
	add(part["Available Commands"], false)
	add(strings.ReplaceAll(part["Additional help topics"], "  "+p.title()+" ", "  "), true) // topics are listed with their path
}

func (p page) parent() page  { return page{words: p.words[:len(p.words)-1]} }
func (p page) title() string { return strings.Join(p.words, " ") }
func (p page) name() string  { return strings.Join(p.words, "-") }
