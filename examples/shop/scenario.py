"""Places orders before, during and after a network partition of a demo cluster, and checks that none is lost.

It uses the running demo, which must have neither TLS nor authentication, or starts a temporary one. It exits with 1 if a check fails."""

import argparse
import sys
import time
from collections import Counter
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from functools import partial

from cluster import CommandFailed, Demo, demo_cluster
from shop import REQUEST_ERRORS, Items, Shop
from worker import work

GIVE_UP_SECONDS = 180
RETRIED = (*REQUEST_ERRORS, CommandFailed)


def retry[T](request: Callable[[], T], until: Callable[[T], bool] = lambda _: True) -> T:
    """Repeats an idempotent request, as an application must while a new leader is elected."""
    deadline = time.monotonic() + GIVE_UP_SECONDS
    while True:
        try:
            if until(result := request()):
                return result
            problem = f"the result is still {result!r}"
        except RETRIED as error:
            problem = str(error)
        if time.monotonic() > deadline:
            sys.exit(f"No success in {GIVE_UP_SECONDS} s: {problem}")
        time.sleep(0.2)


def availability(request: Callable[[], object]) -> str:
    try:
        request()
    except REQUEST_ERRORS:
        return "unavailable"
    return "works"


def describe(items: Items) -> str:
    return ", ".join(f"{quantity} x {product}" for product, quantity in sorted(items.items()))


class Scenario:
    def __init__(self, demo: Demo) -> None:
        self.demo = demo
        self.shops = {f"n{number}": Shop(host) for number, host in enumerate(demo.hosts, 1)}
        self.acknowledged: dict[int, Items] = {}

    def place(self, node: str, order_id: int, items: Items) -> None:
        retry(lambda: self.shops[node].place_order(order_id, items))
        self.acknowledged[order_id] = items
        print(f"  {node} accepts order {order_id}: {describe(items)}")

    def finish(self, node: str, order_id: int) -> None:
        """Runs a worker at the node until the order's saga has ended."""
        def step() -> str:
            work(self.shops[node])
            return self.shops[node].saga_state(order_id)

        state = retry(step, until=lambda state: state in ("completed", "compensated"))
        print(f"  {node} runs the saga of order {order_id}: {state}")

    def play(self) -> None:
        n1, n3 = self.shops["n1"], self.shops["n3"]
        print("Creating the tables, the cart keyspace, the topic, the bucket and the saga")
        retry(lambda: self.demo.install(n1))
        last = max((order.id for order in retry(n1.orders)), default=0)
        declined, interrupted, during, retried, merged = range(last + 1, last + 6)
        cart = f"cart:{merged}"

        print("\nAll nodes are connected")
        self.place("n1", declined, {"samovar": 1})
        self.finish("n1", declined)
        self.place("n3", interrupted, {"kettle": 1})
        retry(lambda: work(n3))  # starts the saga, and leaves it unfinished

        with self.demo.isolated("n3"):
            print("\nn3 is cut off from n1 and n2")
            requests: dict[str, Callable[[], object]] = {
                "cart (Redis, leaderless)": lambda: n3.put_in_cart(cart, "mug", 2),
                f"order {retried} (SQL, Raft)": lambda: n3.place_order(retried, {"tea": 3}),
                "saga (HTTP, Raft)": lambda: n3.saga_state(interrupted),
                "receipts (S3, Raft)": n3.receipts,
            }
            with ThreadPoolExecutor() as pool:
                for name, result in zip(requests, pool.map(availability, requests.values()), strict=True):
                    print(f"  n3 {name}: {result}")
            retry(lambda: n1.put_in_cart(cart, "tea", 1))
            for node in ("n3", "n1"):
                print(f"  {node} sees the cart: {describe(retry(partial(self.shops[node].cart, cart)))}")
            self.finish("n1", interrupted)
            self.place("n2", during, {"mug": 1})
            self.finish("n2", during)
            announced = retry(n1.announced_orders, until=lambda orders: during in orders)
            print(f"  n1 has {len(retry(n1.receipts))} receipts, and the topic has orders {announced}")

        print("\nThe network is healed")
        self.place("n3", retried, {"tea": 3})
        self.finish("n3", retried)
        retry(lambda: self.demo.run("keyspace", "digest", "shop-carts"))  # fails until the replicas are equal
        items = retry(lambda: n3.cart(cart))
        print(f"  n3 sees the cart: {describe(items)}")
        self.place("n3", merged, items)
        self.finish("n3", merged)

    def audit(self, node: str) -> bool:
        """Compares what the customers were told with the tables, the bucket and the topic."""
        shop = self.shops[node]
        orders = retry(shop.orders)
        paid = [order for order in orders if order.state == "paid"]
        sold: Counter[str] = sum((Counter(order.items) for order in paid), Counter())
        # A record appears shortly after its commit.
        announced = retry(shop.announced_orders, until=lambda orders: len(orders) >= len(paid))
        checks: dict[str, tuple[object, object]] = {
            "every accepted order is stored": (self.acknowledged, {one.id: one.items for one in orders if one.id in self.acknowledged}),
            "every order is paid or canceled": ([], [order for order in orders if order.state not in ("paid", "canceled")]),
            "the stock matches the paid orders": (dict(sold), retry(shop.sold)),
            "each paid order has one receipt": (sorted(order.receipt() for order in paid), sorted(retry(shop.receipts))),
            "each paid order is in the topic once": ([order.id for order in paid], sorted(announced)),
        }
        print(f"\nChecking {len(orders)} orders through {node}")
        for name, (expected, found) in checks.items():
            print(f"  ok: {name}" if found == expected else f"  FAILED: {name}: expected {expected}, found {found}")
        return all(found == expected for expected, found in checks.values())


def main() -> int:
    parser = argparse.ArgumentParser(prog="examples/shop/run", description=__doc__)
    parser.add_argument("--first-address", default="127.0.0.1", help="the first node's address in a temporary demo (default: %(default)s)")
    try:
        with demo_cluster(parser.parse_args().first_address) as demo:
            scenario = Scenario(demo)
            scenario.play()
            return 0 if scenario.audit("n3") else 1
    except (CommandFailed, FileNotFoundError) as error:
        sys.exit(str(error))
    except KeyboardInterrupt:
        return 130


if __name__ == "__main__":
    sys.exit(main())
