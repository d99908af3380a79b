//go:build long

package local

import "testing"

func TestRate(t *testing.T) {
	for text, want := range map[string]Bandwidth{
		"10mbit": 10e6, "1gbit": 1e9, "2.5gbit": 25e8, "100GBit": 1e11, "1500mbit": 15e8, "1mbit": 1e6,
	} {
		var r, again Bandwidth
		if err := r.Set(text); err != nil || r != want {
			t.Errorf("%s is %d (%v), want %d", text, r, err, want)
		}
		if err := again.Set(r.String()); err != nil || again != r {
			t.Errorf("%s is written as %s, which is %d (%v)", text, r, again, err)
		}
	}
	for _, text := range []string{"", "mbit", "1", "1gb", "1gbps", "0mbit", "-1gbit", "nangbit", "infgbit", "101gbit", "0.9mbit", "1 gbit"} {
		r := Bandwidth(7)
		if err := r.Set(text); err == nil || r != 7 {
			t.Errorf("%q is accepted as %v", text, r)
		}
	}
	if s := Bandwidth(0).String(); s != "" {
		t.Errorf("no rate is written as %q", s)
	}
}

func TestRates(t *testing.T) {
	var all Bandwidths
	if err := all.Set("1gbit,10mbit,1000mbit"); err != nil || all.String() != "1gbit,10mbit,1gbit" || all.Distinct().String() != "1gbit,10mbit" {
		t.Errorf("%v (%v) has the distinct rates %v", all, err, all.Distinct())
	}
	if err := all.Set("5mbit,"); err == nil || len(all) != 3 {
		t.Errorf("an empty rate is accepted: %v", all)
	}
}
