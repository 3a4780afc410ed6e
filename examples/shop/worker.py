"""Performs the tasks of the saga in order.yaml.

A task is delivered again if its worker fails before settling it. Each step therefore locks the order and checks its state first."""

import json
from typing import Any

import psycopg  # type: ignore[import-not-found]

from shop import TOPIC, Order, Shop

# The example has no payment provider. It declines every total above this amount.
CARD_LIMIT = 500


class Refused(Exception):
    """The step cannot succeed, so the saga compensates the steps before it."""


def lock_order(sql: psycopg.Connection[Any], order_id: int) -> Order:
    (row,) = sql.execute("SELECT id, items, total, state FROM orders WHERE id = %s FOR UPDATE", (order_id,))
    return Order(*row)


def set_state(sql: psycopg.Connection[Any], order: Order, state: str) -> None:
    sql.execute("UPDATE orders SET state = %s WHERE id = %s", (state, order.id))


def count_as_sold(sql: psycopg.Connection[Any], order: Order, sign: int) -> None:
    # All workers lock products in the same order, which prevents deadlocks.
    for product, quantity in sorted(order.items.items()):
        sql.execute("UPDATE products SET sold = sold + %s WHERE name = %s", (sign * quantity, product))


def reserve(shop: Shop, order_id: int) -> None:
    with shop.connect() as sql:
        order = lock_order(sql, order_id)
        state = order.state
        if state == "placed":
            try:
                with sql.transaction():  # a savepoint, so that the order stays locked
                    count_as_sold(sql, order, 1)
                state = "reserved"
            except psycopg.errors.CheckViolation:
                state = "canceled"
            set_state(sql, order, state)
    if state == "canceled":
        raise Refused("out of stock")


def release(shop: Shop, order_id: int) -> None:
    with shop.connect() as sql:
        order = lock_order(sql, order_id)
        if order.state == "reserved":
            count_as_sold(sql, order, -1)
        set_state(sql, order, "canceled")


def pay(shop: Shop, order_id: int) -> None:
    with shop.connect() as sql:
        order = lock_order(sql, order_id)
        if order.total > CARD_LIMIT or order.state == "canceled":
            raise Refused("payment declined")
        if order.state != "paid":
            set_state(sql, order, "paid")
            # The record commits with the row, so the topic has each paid order once and no other.
            sql.execute("SELECT coterie.publish(%s, key => %s, value => %s)", (TOPIC, order.id, json.dumps({"order": order.id})))


def write_receipt(shop: Shop, order_id: int) -> None:
    with shop.connect() as sql:
        order = lock_order(sql, order_id)
    shop.store_receipt(order)


STEPS = {"reserve": reserve, "pay": pay, "receipt": write_receipt}
COMPENSATIONS = {"reserve": release}


def work(shop: Shop) -> None:
    """Starts the sagas of new orders, and performs at most one task. Any number of workers may call this in a loop."""
    # If the checkout started the saga, a crash after its commit would leave an order without one.
    with shop.connect() as sql:
        placed = sql.execute("SELECT id FROM orders WHERE state = 'placed'").fetchall()
    for (order_id,) in placed:
        shop.start_saga(order_id)

    for task in shop.saga_request("saga-tasks/shop?max=1&wait_ms=500", {})["tasks"]:
        step = (COMPENSATIONS if task["undo"] else STEPS)[task["step"]]
        try:
            step(shop, task["payload"]["order"])
            result = {"do": "done"}
        except Refused as refusal:
            result = {"do": "refuse", "reason": str(refusal)}
        shop.saga_request("saga-tasks", {"receipt": task["receipt"], **result})
