// A node that depends on what plain JSON loses: the order of keys, and objects stored twice.
package main

import "log"

type set = map[string]bool

type volatile struct{ Left, Right, Constant, Again set }

func main() {
	n := NewNode[set, volatile]()
	constant := set{}

	n.OnStart(func() error {
		if n.Durable == nil {
			n.Durable = set{}
		}
		n.Volatile = volatile{Left: set{}, Right: set{}, Constant: constant}
		return nil
	})

	n.View(func() any {
		for first := range n.Durable {
			return first
		}
		return nil
	})

	n.Handle("note", func(msg Message) error {
		n.Durable[mustUnmarshal[struct{ Key string }](msg.Body).Key] = true
		return n.Reply(msg, Body{"type": "ok"})
	})

	n.Handle("share", func(msg Message) error {
		if n.Choose(2) == 1 {
			n.Volatile.Right = n.Volatile.Left
		}
		return n.Reply(msg, Body{"type": "ok"})
	})

	n.Handle("store_constant", func(msg Message) error {
		n.Volatile.Again = constant
		return n.Reply(msg, Body{"type": "ok"})
	})

	n.Handle("change", func(msg Message) error {
		n.Volatile.Left["changed"] = true
		n.Assert(len(n.Volatile.Right) == 0, "both changed")
		return n.Reply(msg, Body{"type": "ok"})
	})

	if err := n.Run(); err != nil {
		log.Fatal(err)
	}
}
