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

	description, usage, examples string
	flags                        []option
	below                        []page // subcommands and topics, with words and summary only
	topic                        bool
}

type option struct {
	name, meaning string // name is as in "-o, --output format"
	group         string // the heading above it, as in "Output flags"
}

// The headings of flags that do not name a topic.
const (
	commonFlags = "Common flags"
	otherFlags  = "Flags"
)

var longName = regexp.MustCompile(`--\S+`)

// long returns the flag's name as in "--output".
func (o option) long() string { return longName.FindString(o.name) }

// grouped splits flags at their headings.
func grouped(flags []option) (groups [][]option) {
	for i, f := range flags {
		if i == 0 || f.group != flags[i-1].group {
			groups = append(groups, nil)
		}
		groups[len(groups)-1] = append(groups[len(groups)-1], f)
	}
	return groups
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
	heading  = regexp.MustCompile(`(?m)^(Usage|Examples|Flags|Additional help topics|[A-Z][A-Za-z ]* (?:flags|[Cc]ommands)):\n`)
	row      = regexp.MustCompile(`(?m)^ +(\S.*?)  +(\S.*)$`)
	firstGap = regexp.MustCompile(`(?m)^ +(\S+) +(\S.*)$`)
	indented = regexp.MustCompile(`(?m)(^ .*\n)+`)
)

// parse fills the page from the output of --help.
func (p *page) parse(help string) {
	bodies := heading.Split(help, -1)
	p.description = bodies[0]
	for i, h := range heading.FindAllStringSubmatch(help, -1) {
		switch title, body := h[1], bodies[i+1]; {
		case title == "Usage":
			p.usage = body
		case title == "Examples":
			p.examples = body
		case title == "Additional help topics":
			p.addBelow(strings.ReplaceAll(body, "  "+p.title()+" ", "  "), true) // topics are listed with their path
		case strings.HasSuffix(strings.ToLower(title), "commands"):
			p.addBelow(body, false)
		default:
			for _, r := range row.FindAllStringSubmatch(body, -1) {
				p.flags = append(p.flags, option{r[1], r[2], title})
			}
		}
	}
}

func (p *page) addBelow(list string, topic bool) {
	for _, r := range firstGap.FindAllStringSubmatch(list, -1) {
		if r[1] != "help" {
			p.below = append(p.below, page{words: append(slices.Clone(p.words), r[1]), summary: r[2], topic: topic})
		}
	}
}

func (p page) parent() page  { return page{words: p.words[:len(p.words)-1]} }
func (p page) title() string { return strings.Join(p.words, " ") }
func (p page) name() string  { return strings.Join(p.words, "-") }
