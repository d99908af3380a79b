package jobcmd

import (
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"convoy/client"
	"convoy/internal/cli"
	"convoy/internal/cli/page"
	"convoy/internal/text/printable"
	"convoy/internal/web/door"
	"convoy/keys"
)

// LinksJSON is what -o json prints.
type LinksJSON struct {
	WatchOnly bool       `json:"watch_only"`
	Expires   time.Time  `json:"expires,omitzero"` // only with keys
	Pages     []linkJSON `json:"pages"`
}

type linkJSON struct {
	Replica     string `json:"replica"`
	Link        string `json:"url"`
	Fingerprint string `json:"fingerprint,omitempty"`
}

// printLinks prints a link to each page that this machine can reach. ring may be nil.
func (f *webFlags) printLinks(c *cobra.Command, cl *client.Client, ring *keys.Ring) error {
	s, err := cl.Cluster(c.Context())
	if err != nil {
		return err
	}
	links, path := LinksJSON{WatchOnly: f.watchOnly}, ""
	if ring != nil {
		pass, expires, err := ring.SignPass(time.Duration(f.valid)*time.Second, f.watchOnly)
		if err != nil {
			return err
		}
		links.Expires, path = expires.UTC(), pass+"/"
	}
	for _, r := range s.GetReplicas() {
		if u := door.Reachable(c.Context(), r); u != nil {
			links.Pages = append(links.Pages, linkJSON{r.GetId(), u.String() + path, r.GetPage().GetFingerprint()})
		}
	}
	if len(links.Pages) == 0 {
		return errors.New("no coordinator serves a page that this machine can reach: leave out --link to serve one here, or start the coordinators with --http :" + page.Port)
	}
	if f.output == cli.JSON {
		return cli.WriteJSON(c.OutOrStdout(), links)
	}
	for _, p := range links.Pages {
		if _, err := fmt.Fprintln(c.OutOrStdout(), p.Link); err != nil {
			return err
		}
		if p.Fingerprint != "" {
			cli.Note(c, printable.Text(fmt.Sprintf("the certificate of %s is self-signed, with the SHA-256 %s", p.Replica, p.Fingerprint)))
		}
	}
	if ring != nil {
		may := "act"
		if f.watchOnly {
			may = "watch"
		}
		cli.Note(c, fmt.Sprintf("anyone with a link can %s as %v until %s", may, ring.Self(), links.Expires.Local().Format("2006-01-02 15:04 MST")))
	}
	return nil
}
