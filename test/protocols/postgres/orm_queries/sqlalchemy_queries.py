"""Everyday SQLAlchemy code on the tables of planner/shop.py. usage: sqlalchemy_queries.py HOST"""

import datetime
import decimal
import sys

from sqlalchemy import (
    BigInteger,
    Column,
    DateTime,
    ForeignKey,
    Table,
    create_engine,
    delete,
    exists,
    func,
    or_,
    select,
    true,
    tuple_,
    update,
)
from sqlalchemy.orm import DeclarativeBase, Mapped, Session, aliased, joinedload, mapped_column, relationship, selectinload, subqueryload

MARCH, LATE = datetime.datetime(2024, 3, 1, tzinfo=datetime.UTC), datetime.datetime(2024, 7, 27, tzinfo=datetime.UTC)
EMAIL = "c5@example.com"


class Base(DeclarativeBase):
    pass


favorite = Table("favorite", Base.metadata, Column("customer_id", ForeignKey("customer.id")),
                 Column("product_id", ForeignKey("product.id")))


class Product(Base):
    __tablename__ = "product"
    id: Mapped[int] = mapped_column(primary_key=True)
    title: Mapped[str]
    category: Mapped[int]
    price: Mapped[decimal.Decimal]


class Customer(Base):
    __tablename__ = "customer"
    id: Mapped[int] = mapped_column(primary_key=True)
    email: Mapped[str]
    name: Mapped[str]
    country: Mapped[str]
    orders: Mapped[list[Order]] = relationship(back_populates="customer")
    favorites: Mapped[list[Product]] = relationship(secondary=favorite)


class Order(Base):
    __tablename__ = "orders"
    id: Mapped[int] = mapped_column(BigInteger, primary_key=True)
    customer_id: Mapped[int] = mapped_column(ForeignKey("customer.id"))
    status: Mapped[str]
    created: Mapped[datetime.datetime] = mapped_column(DateTime(timezone=True))
    shipped: Mapped[datetime.date | None]
    reference: Mapped[str]
    total: Mapped[int]
    customer: Mapped[Customer] = relationship(back_populates="orders")
    items: Mapped[list[Item]] = relationship()


class Item(Base):
    __tablename__ = "item"
    id: Mapped[int] = mapped_column(BigInteger, primary_key=True)
    order_id: Mapped[int] = mapped_column(ForeignKey("orders.id"))
    product_id: Mapped[int] = mapped_column(ForeignKey("product.id"))
    quantity: Mapped[int]
    product: Mapped[Product] = relationship()


own = Order.customer_id == Customer.id
page = select(Customer).order_by(Customer.id).limit(10).offset(20)
spending = select(Order.customer_id, func.sum(Order.total).label("spent")).group_by(Order.customer_id).subquery()
newest = aliased(Order, select(Order).where(own).order_by(Order.created.desc(), Order.id.desc()).limit(2).lateral())
recent = select(Order).where(Order.created > LATE).cte()
with Session(create_engine(f"postgresql+psycopg://postgres@{sys.argv[1]}/postgres?sslmode=disable&gssencmode=disable")) as session:
    for query in [
        page.options(joinedload(Customer.orders)),
        page.options(joinedload(Customer.favorites)),
        page.options(selectinload(Customer.orders).selectinload(Order.items).joinedload(Item.product)),
        page.options(subqueryload(Customer.orders), selectinload(Customer.favorites)),
        select(Order).options(joinedload(Order.customer)).order_by(Order.id.desc()).limit(20),
        select(Order).options(joinedload(Order.items)).where(Order.id == 777),
        select(Order).where(tuple_(Order.created, Order.id) > (MARCH, 2880)).order_by(Order.created, Order.id).limit(20),
        select(Order).where(tuple_(Order.created, Order.id) < (MARCH, 2880)).order_by(Order.created.desc(), Order.id.desc()).limit(20),
        select(Order).join(Order.customer).where(Customer.email == EMAIL),
        select(Order).outerjoin(Order.customer).where(Customer.email == EMAIL),
        select(Order).where(Order.customer.has(email=EMAIL)),
        select(Order).where(Order.id.between(10, 20)),
        select(Order).where(or_(Order.id == 5, Order.customer_id == 7)),
        select(Order).where(Order.reference.startswith("r299")),
        select(Order).where(Order.shipped.is_(None)),
        select(Customer).where(Customer.orders.any(Order.status == "open")),
        select(Customer).where(~Customer.orders.any()),
        select(Customer).where(Customer.favorites.any(Product.id == 8)),
        select(Customer).where(func.lower(Customer.name) == "name 77"),
        page.add_columns(select(func.count()).where(own).scalar_subquery()),
        select(Customer, spending.c.spent).join(spending).where(Customer.id == 5),
        select(Customer, spending.c.spent).outerjoin(spending).order_by(Customer.id).limit(10),
        select(Customer.id, func.count(Order.id)).outerjoin(Customer.orders).group_by(Customer.id).order_by(Customer.id).limit(20),
        select(Customer, newest).join(newest, true()).where(Customer.id.in_([1, 2, 3])),
        select(recent.c.id, Customer.email).join(Customer, Customer.id == recent.c.customer_id),
        select(Product.title, func.sum(Item.quantity)).join(Item).where(Product.category == 7).group_by(Product.id),
        select(favorite).where(tuple_(favorite.c.customer_id, favorite.c.product_id).in_([(1, 1), (2, 15)])),
        select(exists().where(Order.reference == "r77")),
        select(func.max(Order.id), func.min(Order.created)),
    ]:
        assert session.execute(query).unique().all(), query
        session.expunge_all()
    assert session.query(Order).filter_by(status="open").count()
    customer = session.get(Customer, 5)
    assert customer.orders[0].items[0].product and customer.favorites
    assert session.execute(update(Order).where(own, Customer.email == EMAIL).values(total=Order.total + 1)).rowcount
    assert session.execute(delete(Item).where(Item.order_id.in_(select(Order.id).filter_by(customer_id=5)))).rowcount
    session.rollback()
