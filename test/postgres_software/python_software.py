#!/usr/bin/env python3
"""psycopg 3, asyncpg, SQLAlchemy and Django, unmodified: orders are taken until the standard input ends. e2e_postgres_software.py runs it.

usage: python_software.py HERE THERE SECTION...   (each a node's address)

Prints `ready SECTION` once its first work is done, at the end `ok SECTION what` or `FAILED SECTION why`."""

import asyncio
import datetime
import decimal
import sys
import tempfile
import threading
import time
import traceback
import uuid

import asyncpg
import psycopg
import sqlalchemy
from sqlalchemy import orm

HERE, THERE = sys.argv[1:3]
finished = threading.Event()


def tell(*words):
    sys.stdout.write(" ".join(map(str, words)) + "\n")  # at once: others tell, too
    sys.stdout.flush()


def work(name, step):
    """Takes steps until the standard input ends: how many were done, and why others were refused."""
    done, refused, i = 0, [], 0
    while not finished.is_set() or i < 20:
        try:
            step(i)
            done += 1
        except Exception as error:  # each library has its own
            refused.append(f"{type(error).__name__}: {error}"[:200])
        i += 1
        if i == 10:
            tell("ready", name)
        time.sleep(0.05)
    if done <= len(refused):
        raise AssertionError(f"{done} done, {len(refused)} refused: {refused[:3]}")
    return done, refused


def psycopg3():
    def connect(host):
        return psycopg.connect(host=host, user="postgres", dbname="postgres", autocommit=True, connect_timeout=60)

    row = (1, "é\n", decimal.Decimal("12.50"), datetime.datetime(2024, 2, 29, 12, tzinfo=datetime.timezone.utc), [1, None, 3], b"\0\xff", None)
    with connect(HERE) as here:
        here.execute("CREATE TABLE orders3 (id int PRIMARY KEY, name text, price numeric, at timestamptz, parts int[], raw bytea, note text)")
        for binary in (False, True):
            with here.cursor(binary=binary) as cursor:
                cursor.execute("DELETE FROM orders3")
                cursor.execute("INSERT INTO orders3 VALUES (%s, %s, %s, %s, %s, %s, %s)", row)
                found = cursor.execute("SELECT * FROM orders3").fetchone()
                assert found == row, (binary, found)
        with here.cursor() as cursor, cursor.copy("COPY orders3 (id, name) FROM STDIN (FORMAT binary)") as copy:
            copy.set_types(["int4", "text"])
            for i in range(-50, 0):
                copy.write_row((i, f"copied {i}"))
        with here.pipeline():
            cursors = [here.execute("SELECT name FROM orders3 WHERE id = %s", (i,)) for i in range(-50, 0)]
            assert [cursor.fetchone()[0] for cursor in cursors] == [f"copied {i}" for i in range(-50, 0)]
        done, refused = work("psycopg3", lambda i: here.execute("INSERT INTO orders3 (id) VALUES (%s)", (i + 2,), prepare=True))
    with connect(THERE) as there:
        count = there.execute("SELECT count(*) FROM orders3 WHERE id > 1").fetchone()[0]
    assert done <= count <= done + len(refused), (done, count, refused)
    return f"{done} done, refused: {refused[:2]}"


async def asyncpg_tour(here):
    await here.execute("""CREATE TYPE parcel_state AS ENUM ('packed', 'sent');
        CREATE TABLE parcel (id int PRIMARY KEY, code uuid, state parcel_state, states parcel_state[],
                             weights numeric[], at timestamptz, facts jsonb)""")
    row = (-1, uuid.UUID(int=7), "sent", ["packed", "sent"], [decimal.Decimal("1.50"), None],
           datetime.datetime(2024, 2, 29, 12, tzinfo=datetime.UTC), '{"a": 1}')
    found = await here.fetchrow("INSERT INTO parcel VALUES ($1, $2, $3, $4, $5, $6, $7) RETURNING *", *row)
    assert tuple(found) == row, found
    await here.executemany("INSERT INTO parcel (id) VALUES ($1)", [(i,) for i in range(-20, -1)])
    await here.copy_records_to_table("parcel", records=[(i, "packed") for i in range(-50, -20)], columns=["id", "state"])
    async with here.transaction(isolation="repeatable_read", readonly=True):
        ids = [record["id"] async for record in here.cursor("SELECT id FROM parcel ORDER BY id", prefetch=7)]
    assert ids == list(range(-50, 0)), ids
    assert len(await here.fetch("SELECT FROM parcel WHERE id = ANY($1::int[])", [-1, -2])) == 2
    heard = asyncio.Queue()
    await here.add_listener("parcels", lambda *arguments: heard.put_nowait(arguments[-1]))
    async with asyncpg.create_pool(host=HERE, user="postgres", min_size=1, max_size=2) as pool:
        await pool.execute("NOTIFY parcels, 'sent'")
    assert await asyncio.wait_for(heard.get(), 60) == "sent"
    await here.reset()


def asyncpg_driver():
    with asyncio.Runner() as runner:
        here, there = (runner.run(asyncpg.connect(host=host, user="postgres")) for host in (HERE, THERE))
        runner.run(asyncpg_tour(here))
        done, refused = work("asyncpg_driver", lambda i: runner.run(here.execute("INSERT INTO parcel (id) VALUES ($1)", i)))
        count = runner.run(there.fetchval("SELECT count(*) FROM parcel WHERE id >= 0"))
        runner.run(here.close())
        runner.run(there.close())
    assert done <= count <= done + len(refused), (done, count, refused)
    return f"{done} done, refused: {refused[:2]}"


class Model(orm.DeclarativeBase):
    pass


class Order(Model):
    __tablename__ = "orm_order"
    id: orm.Mapped[int] = orm.mapped_column(primary_key=True)
    buyer: orm.Mapped[str] = orm.mapped_column(sqlalchemy.String(40), unique=True)
    total: orm.Mapped[int] = orm.mapped_column(default=0)
    lines: orm.Mapped[list["Line"]] = orm.relationship(back_populates="order", cascade="all, delete-orphan")


class Line(Model):
    __tablename__ = "orm_line"
    id: orm.Mapped[int] = orm.mapped_column(primary_key=True)
    order_id: orm.Mapped[int] = orm.mapped_column(sqlalchemy.ForeignKey("orm_order.id"), index=True)
    price: orm.Mapped[decimal.Decimal] = orm.mapped_column(sqlalchemy.Numeric(8, 2))
    order: orm.Mapped[Order] = orm.relationship(back_populates="lines")


def sqlalchemy_orm():
    here, there = (sqlalchemy.create_engine(f"postgresql+psycopg://postgres@{host}/postgres", pool_pre_ping=True) for host in (HERE, THERE))
    Model.metadata.create_all(here)
    seen = sqlalchemy.inspect(there)
    assert [column["name"] for column in seen.get_columns("orm_order")] == ["id", "buyer", "total"], seen.get_columns("orm_order")
    assert seen.get_foreign_keys("orm_line")[0]["referred_table"] == "orm_order", seen.get_foreign_keys("orm_line")
    assert [index["column_names"] for index in seen.get_indexes("orm_line")] == [["order_id"]], seen.get_indexes("orm_line")

    def step(i):
        with orm.Session(here) as session, session.begin():
            session.add(Order(buyer=f"buyer {i}", lines=[Line(price=decimal.Decimal("1.50")), Line(price=decimal.Decimal(i))]))
        with orm.Session(there) as session, session.begin():
            wanted = sqlalchemy.select(Order).where(Order.buyer == f"buyer {i}").with_for_update()
            order = session.scalars(wanted).one()
            order.total = len(order.lines)
            session.delete(order.lines[0])

    done, refused = work("sqlalchemy_orm", step)
    with orm.Session(there) as session:
        whole = session.scalar(sqlalchemy.select(sqlalchemy.func.count()).select_from(Order).where(Order.total == 2))
    assert done <= whole <= done + len(refused), (done, whole, refused)
    return f"{done} done, refused: {refused[:2]}"


def django_orm():
    import django
    from django.conf import settings
    from django.core.management import call_command

    databases = {alias: {"ENGINE": "django.db.backends.postgresql", "HOST": host, "USER": "postgres", "NAME": "postgres"}
                 for alias, host in (("default", HERE), ("there", THERE))}
    settings.configure(DATABASES=databases, INSTALLED_APPS=["django.contrib.contenttypes", "django.contrib.auth"], USE_TZ=True)
    django.setup()
    from django.contrib.auth.models import Group, Permission, User
    from django.db import connection, migrations, models, transaction
    from django.db.migrations.state import ProjectState

    call_command("migrate", verbosity=0)
    with tempfile.NamedTemporaryFile("w", suffix=".json") as fixture:
        # The user comes before the group that it refers to.
        fixture.write("""[{"model": "auth.user", "pk": 500, "fields": {"username": "loaded", "password": "!", "groups": [40]}},
                          {"model": "auth.group", "pk": 40, "fields": {"name": "loaded"}}]""")
        fixture.flush()
        call_command("loaddata", fixture.name, verbosity=0)
    assert User.objects.get(groups__name="loaded").pk == 500
    assert Group.objects.create(name="after loaddata").pk == 41
    state, price = ProjectState(), models.DecimalField(max_digits=8, decimal_places=2, default=0)
    for operation in [
        migrations.CreateModel("Item", [("id", models.BigAutoField(primary_key=True)), ("name", models.CharField(max_length=20, null=True)),
                                        ("count", models.PositiveIntegerField(default=0)), ("kind", models.CharField(max_length=9, default="x"))]),
        migrations.RunSQL("INSERT INTO shop_item (name, count, kind) SELECT 'n' || g, g, 'x' FROM generate_series(1, 50) g"),
        migrations.AddField("item", "price", price),
        migrations.AlterUniqueTogether("item", {("name", "kind")}),
        migrations.AddIndex("item", models.Index(models.functions.Upper("name"), name="item_upper")),
        migrations.AddIndex("item", models.Index(fields=["count"], condition=models.Q(price__gt=1), name="item_dear")),
        migrations.AlterField("item", "name", models.TextField(default="")),
        migrations.AlterField("item", "count", models.BigIntegerField(default=0)),
        migrations.RenameField("item", "name", "title"),
        migrations.AlterUniqueTogether("item", set()),
        migrations.RenameModel("Item", "Thing"),
        migrations.RemoveField("thing", "kind"),
    ]:
        before, state = state, state.clone()
        operation.state_forwards("shop", state)
        with connection.schema_editor() as editor:
            operation.database_forwards("shop", editor, before, state)
    Thing = state.apps.get_model("shop", "Thing")
    assert [thing.title for thing in Thing.objects.order_by("id").iterator(chunk_size=7)] == [f"n{i}" for i in range(1, 51)]
    assert Thing.objects.annotate(upper=models.functions.Upper("title")).filter(upper="N7").get().count == 7

    def step(i):
        with transaction.atomic():
            user = User.objects.create(username=f"user {i}")
            user.groups.add(Group.objects.get_or_create(name="buyers")[0])
            user.user_permissions.set(Permission.objects.filter(codename__startswith="add"))
        with transaction.atomic(using="there"):
            user = User.objects.using("there").select_for_update().get(username=f"user {i}")
            user.last_name = str(user.user_permissions.count())
            user.save()

    done, refused = work("django_orm", step)
    whole = User.objects.using("there").filter(groups__name="buyers", last_name="4").count()
    assert done <= whole <= done + len(refused), (done, whole, refused)
    return f"{done} done, refused: {refused[:2]}"


def run(name):
    try:
        tell("ok", name, globals()[name]())
    except BaseException as error:
        traceback.print_exc()
        tell("FAILED", name, " ".join(f"{type(error).__name__}: {error}".split())[:1000])


if __name__ == "__main__":
    threads = [threading.Thread(target=run, args=(name,)) for name in sys.argv[3:]]
    for thread in threads:
        thread.start()
    sys.stdin.read()
    finished.set()
