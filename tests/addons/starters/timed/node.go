// A watchdog that two heartbeats keep quiet, a counter that a crash resets, and fresh ids.
package main

import (
	"encoding/json"
	"errors"
	"log"
	"time"
)

const watchdog = 150500 * time.Microsecond

func main() {
	n := NewNode[any, struct{ Beats, Barks, IDs int }]()

	n.OnStart(func() error {
		n.SetTimer("watchdog", watchdog)
		n.SetTimer("idle")
		return nil
	})

	n.Every("beat", func() error {
		n.SetTimer("watchdog", watchdog)
		if n.Volatile.Beats++; n.Volatile.Beats == 2 {
			n.CancelTimer("beat")
		}
		return nil
	}, 100*time.Millisecond)

	n.OnTimer("watchdog", func() error {
		n.Volatile.Barks++
		return nil
	})

	n.OnTimer("idle", func() error { return nil })

	n.Handle("postpone", func(msg Message) error {
		if n.Volatile.Beats < 2 {
			n.SetTimer("beat")
		}
		return n.Reply(msg, Body{"type": "postpone_ok"})
	})

	n.Handle("disarm", func(msg Message) error {
		n.SetTimer("watchdog", 0)
		n.CancelTimer("watchdog")
		return n.Reply(msg, Body{"type": "disarm_ok"})
	})

	n.Handle("generate", func(msg Message) error {
		n.Volatile.IDs++
		return n.Reply(msg, Body{"type": "generate_ok", "id": n.Volatile.IDs})
	})

	n.Handle("draw", func(msg Message) error {
		n.Durable = n.FreshID()
		return n.Reply(msg, Body{"type": "draw_ok", "id": n.Durable, "next": n.FreshID()})
	})

	n.View(func() any { return n.Volatile.Barks > 0 && n.Volatile.Beats < 2 })

	n.Invariant("quiet", func(views []json.RawMessage) error {
		for _, view := range views {
			if mustUnmarshal[bool](view) {
				return errors.New("the watchdog barks early")
			}
		}
		return nil
	})

	n.HistoryInvariant("unique_ids", func(calls []Operation, _ []json.RawMessage) error {
		seen := map[any]bool{}
		for _, call := range calls {
			if call.Returned == nil {
				continue
			}
			id := mustUnmarshal[struct{ ID any }](call.Reply).ID
			if seen[id] {
				return errors.New("an id is returned twice")
			}
			seen[id] = id != nil
		}
		return nil
	})

	if err := n.Run(); err != nil {
		log.Fatal(err)
	}
}
