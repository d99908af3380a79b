package main

import (
	"slices"
	"strings"
)

const sharedTitle = "Shared flags"

// sharedFlags are the flags that several commands have with the same meaning and default. The
// flags of a group are adjacent, and a name occurs once in a group.
type sharedFlags []option

// findShared returns the shared flags in the order of their first use. If the commands disagree
// about a flag of a group, the most frequent wording is the shared one.
func findShared(pages []page) (shared sharedFlags) {
	uses := map[option]int{} // without the group, because a command may list the flag as a common one
	var candidates []option
	for _, p := range pages {
		for _, f := range p.flags {
			uses[f.wording()]++
			if f.group != commonFlags && f.group != otherFlags {
				candidates = append(candidates, f)
			}
		}
	}
	for _, f := range candidates {
		switch i := shared.index(f.group, f.long()); {
		case uses[f.wording()] < 2, shared.same(f) >= 0:
		case i < 0:
			shared = append(shared, f)
		case uses[f.wording()] > uses[shared[i].wording()]:
			shared[i] = f
		}
	}
	first := func(o option) int {
		return slices.IndexFunc(candidates, func(f option) bool { return f.group == o.group })
	}
	slices.SortStableFunc(shared, func(a, b option) int { return first(a) - first(b) })
	return shared
}

// wording returns the flag without its group and its short name. A command with --out has -o for that
// flag, which then takes the formats of --output too.
func (o option) wording() option {
	return option{name: o.name[strings.Index(o.name, "--"):], meaning: o.meaning}
}

// index returns the position of a group's flag, or -1.
func (s sharedFlags) index(group, long string) int {
	return slices.IndexFunc(s, func(f option) bool { return f.group == group && f.long() == long })
}

// same returns the position of a flag with this wording in any group, or -1.
func (s sharedFlags) same(o option) int {
	return slices.IndexFunc(s, func(f option) bool { return f.wording() == o.wording() })
}

// split divides a command's flags into its own and the shared ones.
func (s sharedFlags) split(flags []option) (own []option, taken sharedFlags) {
	for _, f := range flags {
		if i := s.same(f); i < 0 || !f.mayShare(s[i]) {
			own = append(own, f)
		} else {
			taken = append(taken, s[i])
		}
	}
	return own, taken
}

// mayShare reports whether a command lists its flag in the group of a shared one, or as a common flag.
func (o option) mayShare(shared option) bool {
	return o.group == shared.group || o.group == commonFlags
}

// difference returns a remark if a command's own flag could be mistaken for a shared one: one of
// the same name in its group, or in a group that the command links to.
func (s sharedFlags) difference(own option, taken sharedFlags) string {
	for _, f := range append(sharedFlags{own}, taken...) {
		if i := s.index(f.group, own.long()); i >= 0 && s[i].meaning != own.meaning {
			return ". Differs from the " + link("shared flag", f.group) + "."
		}
	}
	return ""
}

// links returns a sentence that names the shared flags of a command, by their groups.
func (s sharedFlags) links(taken sharedFlags) string {
	position := map[string]int{} // as in the command's help
	for i, f := range taken {
		position[f.group] = i
	}
	groups := grouped(s)
	slices.SortFunc(groups, func(a, b []option) int { return position[a[0].group] - position[b[0].group] })
	var list []string
	for _, group := range groups {
		var has, lacks []string
		for _, f := range group {
			if slices.Contains(taken, f) {
				has = append(has, "`"+f.long()+"`")
			} else {
				lacks = append(lacks, "`"+f.long()+"`")
			}
		}
		switch to := link(strings.TrimSuffix(group[0].group, " flags"), group[0].group); {
		case len(has) == 0:
		case len(lacks) == 0:
			list = append(list, to)
		case len(lacks) < len(has):
			list = append(list, to+" except "+strings.Join(lacks, ", "))
		default:
			list = append(list, to+" only "+strings.Join(has, ", "))
		}
	}
	if len(list) == 0 {
		return ""
	}
	return sharedTitle + ": " + strings.Join(list, "; ") + "."
}

// markdown returns a section for each group.
func (s sharedFlags) markdown() []string {
	parts := []string{"## " + sharedTitle}
	for _, group := range grouped(s) {
		var rows string
		for _, f := range group {
			rows += tableRow("`"+f.name+"`", plain(f.meaning))
		}
		parts = append(parts, "### "+group[0].group, table(rows, "flag", "meaning"))
	}
	return parts
}
