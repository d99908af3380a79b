package browser

import (
	"fmt"
	"net"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// A machine runs a coordinator that founds or joins a cluster with one port.
type machine struct {
	name, listen, page string
	prefix             []string // of a command that runs there
	*process
	store string
}

func (m *machine) serve(t *testing.T, flags ...string) {
	m.store = t.TempDir()
	line := slices.Concat(m.prefix, []string{coordinator, "serve", "--id", m.name, "--store", m.store, "--listen", m.listen, "--http", m.page}, flags)
	m.process = start(t, line[0], line[1:]...)
}

// printed waits for a line of the process, and returns what the pattern's group has matched.
func (p *process) printed(pattern string) (found string) {
	p.t.Helper()
	eventually(p.t, func() error {
		match := regexp.MustCompile(pattern).FindStringSubmatch(p.output())
		if match == nil {
			return fmt.Errorf("%s does not print %s", p, pattern)
		}
		found = match[1]
		return nil
	})
	return found
}

// foundedCluster is a cluster from `serve --init`, and an admin who has logged in to it.
type foundedCluster struct {
	t      *testing.T
	first  *machine
	config string // of the admin
}

func foundCluster(t *testing.T, first *machine, flags ...string) foundedCluster {
	first.serve(t, append(flags, "--init")...)
	c := foundedCluster{t, first, t.TempDir()}
	c.run(strings.Fields(first.printed(`your computer:\s+coordinator (login .*)\n`))...)
	return c
}

// run runs a command as the admin, and returns all that it prints.
func (c foundedCluster) run(args ...string) string {
	c.t.Helper()
	p := start(c.t, "env", append([]string{"CONVOY_CONFIG=" + c.config, coordinator}, args...)...)
	if err := p.Wait(); err != nil {
		c.t.Fatalf("%s: %v", p, err)
	}
	return p.output()
}

// join adds coordinators, and waits until they vote.
func (c foundedCluster) join(flags []string, others ...*machine) {
	line := strings.Fields(c.first.printed(`coordinator serve (--join \S+ --token \S+)`))
	for _, m := range others {
		m.serve(c.t, append(line, flags...)...)
	}
	eventually(c.t, func() error {
		if status := c.run("cluster", "status"); strings.Count(status, " voter ") <= len(others) {
			return fmt.Errorf("the coordinators have not joined:\n%s", status)
		}
		return nil
	})
}

// link returns the admin's link to a machine's page.
func (c foundedCluster) link(m *machine) string {
	return regexp.MustCompile(`https?://` + regexp.QuoteMeta(m.page) + `/\S+`).FindString(c.run("job", "web", "--link"))
}

// knows waits until the page could move to a number of other coordinators.
func (b *tab) knows(others int) {
	b.t.Helper()
	b.until(fmt.Sprintf("prober?.bases.length == %d", others))
}

func TestAnOpenFormMovesToACoordinatorThatJoinedLater(t *testing.T) {
	t.Parallel()
	machines, pages := map[string]*machine{}, []string{}
	for _, name := range []string{"a", "b", "c"} {
		machines[name] = &machine{name: name, listen: reserve(t), page: reserve(t)}
		pages = append(pages, "http://"+machines[name].page)
	}
	first := machines["a"]
	c := foundCluster(t, first)
	first.printed(`web UI.*:\s+(coordinator job web)\n`)
	b := openBrowser(t, pages)
	b.visit(c.link(first) + "submit#dark")
	b.knows(0)
	const typed = "# 100 %, #1 & ü"
	b.typeText(typed)

	c.join(nil, machines["b"], machines["c"])
	b.knows(2)
	check(t, first.Process.Kill())
	_, port, _ := net.SplitHostPort(first.page)
	b.until(fmt.Sprintf("location.port != %q", port))
	b.showsText(typed)
	b.want(`root.dataset.theme + location.hash`, "dark")
	b.shows("#state", "live")
	b.click("#send")
	b.shows("h1", "lenet-relu")

	b.knows(1)
	for _, m := range []*machine{machines["b"], machines["c"]} {
		if m.page != b.value("location.host") {
			check(t, m.Process.Kill())
		}
	}
	b.shows("#connection", "reaches no leader")
	b.shows("#connection", "shows the state of")
}
