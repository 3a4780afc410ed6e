from django.db import migrations, models
from wagtail.fields import RichTextField


class Migration(migrations.Migration):
    dependencies = [("wagtailcore", "0094_alter_page_locale")]
    operations = [
        migrations.CreateModel("Article", bases=("wagtailcore.page",), fields=[
            ("page_ptr", models.OneToOneField("wagtailcore.page", models.CASCADE, auto_created=True, parent_link=True, primary_key=True)),
            ("body", RichTextField())])]
