// A counter whose ids overflow in a cluster that is larger than a search's, and a stopwatch.
package main

import (
	"log"
	"math"
	"time"
)

func main() {
	n := NewNode[struct {
		HasStarted bool
		Count      int
	}, struct{ Since float64 }]()
	millis := func() float64 { return float64(n.Now()) / float64(time.Millisecond) }

	n.OnStart(func() error {
		n.Assert(n.Volatile.Since == 0, "volatile state survived")
		n.Assert(n.Durable.HasStarted || n.Now() == 0, "the clock starts late")
		n.Durable.HasStarted = true
		return nil
	})

	n.View(func() any {
		if n.Volatile.Since > 0 {
			return int(millis())
		}
		return n.Durable.Count
	})

	n.Ops(func() []Body {
		if n.Durable.Count >= 2 {
			return nil
		}
		return []Body{{"type": "add"}}
	})

	n.Handle("add", func(msg Message) error {
		n.Durable.Count++
		n.Assert(n.Durable.Count*len(n.NodeIDs()) < 8, "an id overflows")
		return n.Reply(msg, Body{"type": "add_ok"})
	})

	n.Handle("measure", func(msg Message) error {
		n.Volatile.Since = millis()
		n.SetTimer("lap", 250*time.Millisecond)
		return n.Reply(msg, Body{"type": "measure_ok"})
	})

	n.OnTimer("lap", func() error {
		n.Assert(false, "waited %.0f ms", millis()-n.Volatile.Since)
		return nil
	})

	n.Handle("roll", func(msg Message) error {
		return n.Reply(msg, Body{"type": "roll_ok", "dice": []int{n.Choose(100), n.Choose(100), n.Choose(100)}})
	})

	n.Handle("corrupt", func(Message) error {
		n.Volatile.Since = math.NaN()
		return nil
	})

	if err := n.Run(); err != nil {
		log.Fatal(err)
	}
}
